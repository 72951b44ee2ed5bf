/** `quorate timeline`: shows cluster events, newest first. */
import type { Command } from "commander";
import type { ItemOf, ReplyOf } from "../../../../core/api/v1/reply-types.ts";
import { utf8Encode } from "../../../../core/bytes/utf8.ts";
import { newCommand, onCluster, wholeOf } from "../../client-command.ts";
import { CommandError, EXIT } from "../../../exit-codes.ts";
import { noteOmitted } from "../../whole-cluster.ts";
import { whoIn } from "./history.ts";
import { lineOf, stateOf } from "./past.ts";

interface TimelineFlags {
  readonly kind?: string;
  readonly since?: string;
  readonly until?: string;
  readonly limit?: string;
}

type Page = ReplyOf<"GET /v1/timeline">;

type Entry = ItemOf<Page["entries"]>;

const LIMIT = 100;
/** Entries in one reply. */
const PAGE_MAX = 1_000;

export function command(): Command {
  const command = newCommand("timeline", "show what happened: leaders, members, locks, configuration, queues", [
    "timeline --since 1h",
    "timeline deploy --kind lock",
    "timeline --until '2026-01-31 08:00' --limit 20",
  ]).withNotes(
    "Prints the latest first: time, kind, name, what happened, and the revision of the store right after it, for --rev and --since of other commands. Leaders, members and alarms are shown as the responding member observed them.",
  );
  command.argument("[name]", "only events of the lock, queue, member … with this name");
  command
    .option("--kind <KIND>", "only leader, member, alarm, lock, election, config, rollout, queue, schedule or service")
    .option("--since <STATE>", 'only events after this: a revision, how long ago ("10m") or a time ("2026-01-31 08:00")')
    .option("--until <STATE>", "only events up to this, in the same form")
    .option("--limit <N>", `maximum number of lines (default: ${LIMIT})`);
  return onCluster<TimelineFlags>(command, async ({ cluster, print }, [name], flags) => {
    const { kind, since, until } = flags;
    const most = flags.limit === undefined ? LIMIT : wholeOf(flags.limit, "--limit");
    if (most < 1) throw new CommandError(`--limit is ${most}; expected 1 or more`, EXIT.usage);
    const filter = {
      ...(name === undefined ? {} : { name }),
      ...(kind === undefined ? {} : { kind }),
      ...(since === undefined ? {} : { since: stateOf("--since", since) }),
      ...(until === undefined ? {} : { until: stateOf("--until", until) }),
    };
    const entries: Entry[] = [];
    for (let before: number | null | undefined; before !== null && entries.length < most;) {
      const query = new URLSearchParams({ ...filter, limit: String(Math.min(PAGE_MAX, Math.max(1, most - entries.length))) });
      if (before !== undefined) query.set("before", String(before));
      const page: Page = await cluster.readV1<Page>(`/v1/timeline?${query.toString().replaceAll("+", "%20")}`);
      entries.push(...page.entries);
      before = page.next;
    }
    const shown = entries.slice(0, most);
    const rows = shown.map((one) => [
      new Date(one.time).toISOString(),
      one.kind,
      lineOf(one.name),
      lineOf(one.text),
      one.revision === undefined ? "-" : String(one.revision),
      whoIn(one),
    ]);
    print.show({
      simple: () =>
        utf8Encode(rows.map(([time, of, subject, text, revision]) => `${time} ${of} ${subject} ${text} (${revision})\n`).join("")),
      json: () => ({ entries: shown }),
      isEmpty: name !== undefined && shown.length === 0,
      table: () => ({ heads: ["TIME", "KIND", "NAME", "WHAT HAPPENED", "REVISION", "BY"], rows }),
    });
    if (name === undefined) await noteOmitted(cluster, "these are the events of the members and of");
  });
}
