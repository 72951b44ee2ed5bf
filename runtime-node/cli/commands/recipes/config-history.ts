/** `quorate config history`: lists the last publications of a configuration, or erases them. */
import { type Command, Option } from "commander";
import type { ItemOf, ReplyOf } from "../../../../core/api/v1/reply-types.ts";
import { utf8Encode } from "../../../../core/bytes/utf8.ts";
import type { RecipeContext } from "../../../../core/recipes/client-port.ts";
import { type ConfigSnapshot, readConfig } from "../../../../core/recipes/config/config.ts";
import { isCompacted } from "../../../../core/recipes/retry.ts";
import { inOneLine } from "../../../visible-text.ts";
import { newCommand, onCluster } from "../../client-command.ts";
import type { Shown } from "../../output/printer.ts";
import { whoIn } from "../keys/history.ts";
import { compactJson, linesOf } from "./config-difference.ts";
import { hidesValues } from "./config-publish.ts";

interface HistoryFlags {
  readonly erase?: boolean;
  readonly keysOnly?: boolean;
  readonly showValues?: boolean;
}

type History = ReplyOf<"GET /v1/config/{name}/.history">;
type Publication = ItemOf<History["publications"]> & {
  /** Missing if values are hidden, or no longer known. */
  readonly changes?: readonly Parameters<typeof linesOf>[0][];
};

const whenIn = ({ time }: Publication): string => (time === 0 ? "-" : new Date(time).toISOString());

export function historyCommand(): Command {
  const command = newCommand("history", "list the last publications: who has changed what, and when").withNotes(
    "A configuration keeps its last 20 publications, whatever is compacted. Changes that are not kept, such as direct writes of its keys, cannot be undone after a compaction.",
  );
  command.argument("<name>", "name of the configuration");
  command.option("--show-values", "print the values before and after each change (default: only on a terminal)");
  command.addOption(new Option("--keys-only", "print no values, even on a terminal").conflicts("showValues"));
  command.option("--erase", "erase the kept publications, as after publishing a secret; the current values stay");
  return onCluster<HistoryFlags>(command, async ({ cluster, print, hintAtNamespaces }, [name], flags) => {
    const path = `/v1/config/${encodeURIComponent(name!)}/.history`;
    if (flags.erase === true) {
      hintAtNamespaces();
      const { revision } = await cluster.v1<{ revision: number }>("POST", `${path}/erase`);
      const text = `erased. The store's history still has the earlier values: remove them with quorate compact ${revision}\n`;
      return print.show({ simple: () => text, json: () => ({ revision }) });
    }
    const { publications, revision } = await cluster.readV1<History>(path);
    const all: Publication[] = [];
    for (const one of publications) all.push(hidesValues(flags) ? one : await withValues(cluster.client(), name!, one));
    print.show(shown(all, revision));
  });
}

async function withValues(context: RecipeContext, name: string, publication: Publication): Promise<Publication> {
  const { revision, set, deleted } = publication;
  const read = (at: number): Promise<ConfigSnapshot> => readConfig(context, name, { revision: at });
  try {
    const [before, after] = await Promise.all([read(revision - 1), read(revision)]);
    const valueIn = ({ entries }: ConfigSnapshot, key: string): string | null => compactJson(entries.get(key)?.value);
    return {
      ...publication,
      changes: [...set, ...deleted].map((key) => ({ key, before: valueIn(before, key), after: valueIn(after, key) })),
    };
  } catch (error) {
    if (isCompacted(error)) return publication;
    throw error;
  }
}

function shown(publications: readonly Publication[], revision: number): Shown {
  const changesOf = ({ changes, set, deleted }: Publication): string[] =>
    (changes?.flatMap(linesOf) ?? [...set.map((key) => `set ${key}`), ...deleted.map((key) => `deleted ${key}`)]).map(inOneLine);
  const textOf = (one: Publication): string => {
    const head = inOneLine(`${one.revision} ${whenIn(one)} ${whoIn(one)}${one.kept ? "" : " (not kept)"}`);
    return `${[head, ...changesOf(one)].join("\n  ")}\n`;
  };
  return {
    simple: () => utf8Encode(publications.map(textOf).join("")),
    json: () => ({ publications, revision }),
    isEmpty: publications.length === 0,
    table: () => ({
      heads: ["REVISION", "TIME", "BY", "KEPT", "CHANGES"],
      rows: publications.map((one) => [String(one.revision), whenIn(one), whoIn(one), one.kept ? "yes" : "no", changesOf(one).join(", ")]),
    }),
  };
}
