/** `quorate schedule`: declares, shows, runs, pauses and deletes schedules. */
import { timeOfRun } from "../../../../core/recipes/queues/time-of-run.ts";
import { type Command, Option } from "commander";
import {
  type ScheduleStatus,
  listScheduleStatuses,
  pauseSchedule,
  putSchedule,
  resumeSchedule,
  runSchedule,
  scheduleStatus,
} from "../../../../client/queues/schedule.ts";
import type { RecipeContext } from "../../../../core/recipes/client-port.ts";
import { type Schedule, deleteSchedule } from "../../../../core/recipes/queues/schedule.ts";
import { ZONE_PREFIX } from "../../../../core/recipes/queues/schedule-times.ts";
import { type ClientCommand, durationOf, newCommand, onCluster } from "../../client-command.ts";
import { valueArgument } from "../../value-argument.ts";
import { CommandError, EXIT, NotFoundError } from "../../../exit-codes.ts";
import { type TargetFlags, countGiven, targetOf, withTargetFlags } from "./target-flags.ts";
import { type Fact, durationText, shownFacts, shownLine, shownRows } from "./target-output.ts";

export function command(): Command {
  const group = newCommand("schedule", "add a message to a queue at set times", [
    'schedule set nightly --cron "30 4 * * *" --url https://app.example.com/jobs/nightly',
    "schedule set poll --every 5m --overlap skip",
    "schedule get nightly",
    "schedule pause nightly",
    "schedule list",
  ]);
  const actions = [
    action(named("run", "send the message now, in addition to the scheduled runs"), runSchedule, "triggered"),
    action(named("pause", "send no messages until the schedule is resumed"), pauseSchedule, "paused"),
    action(named("resume", "continue with the next scheduled time"), resumeSchedule, "resumed"),
    action(named("delete", "delete a schedule; its queue keeps its messages and target"), deleteSchedule, "deleted"),
  ];
  for (const part of [set(), get(), list(), ...actions]) group.addCommand(part);
  return group;
}

const named = (name: string, description: string): ClientCommand =>
  newCommand(name, description).argument("<name>", "name of the schedule");
const formatTime = (ms: number | null): string => (ms === null ? "-" : new Date(ms).toISOString());

/** A run that was sent later than this also shows when it was due. */
const LATE_MS = 1_000;

function formatRun(run: ScheduleStatus["runs"][number]): string {
  const { scheduledAt, outcome, id } = run;
  const due = timeOfRun(run) - scheduledAt < LATE_MS ? "" : `, due ${formatTime(scheduledAt)}`;
  return `${formatTime(timeOfRun(run))} ${outcome}${id === null ? "" : `, message ${id}`}${due}`;
}

function formatState({ paused, problem, next }: ScheduleStatus): string {
  if (problem === null) return paused ? "paused" : "active";
  return next === null ? "stopped" : "failing";
}

interface SetFlags extends TargetFlags, Partial<Omit<Schedule, "everyMs">> {
  readonly every?: string;
}

function set(): Command {
  const command = named("set", "declare a schedule, and optionally the target of its queue")
    .withNotes(
      `A new schedule needs --cron or --every. Omitted settings are kept. With --url, --service or --binding, the target of the queue is declared too, as by "quorate target set".
Declaring the same schedule again changes nothing, and a paused one stays paused.`,
    )
    .option("--cron <EXPRESSION>", 'cron expression in quotes, such as "30 4 * * *"')
    .option("--every <DURATION>", "interval of at least 1s")
    .option("--tz <ZONE>", "time zone of the cron expression (default: UTC)")
    .option("--queue <NAME>", "queue for the messages (default: the name of the schedule)")
    .option("--body <TEXT>", "content of each message")
    .addOption(new Option("--catch-up <RUNS>", "missed runs to send after an outage (default: one)").choices(["none", "one", "all"]))
    .addOption(
      new Option("--overlap <POLICY>", "what to do while the previous run is unfinished (default: allow)").choices(["allow", "skip"]),
    );
  return onCluster<SetFlags>(withTargetFlags(command), async ({ cluster, print }, [name], flags) => {
    const kept = flags.reset === true ? null : await scheduleStatus(cluster.client(), name!);
    const { queue = kept?.queue ?? name!, body, catchUp = kept?.catchUp ?? "one", overlap = kept?.overlap ?? "allow" } = flags;
    const saved = await putSchedule(cluster.client(), name!, {
      ...timesOf(flags, kept),
      queue,
      body: body === undefined ? (kept?.body ?? "") : valueArgument(body, "convert it"),
      catchUp,
      overlap,
      target: await targetOf(flags, cluster.client(), queue),
    });
    print.show(shownLine(`Schedule ${name} feeds the queue ${queue}`, saved));
  });
}

/** @throws CommandError */
function timesOf(flags: SetFlags, kept: ScheduleStatus | null): Pick<Schedule, "cron" | "everyMs" | "tz"> {
  const given = { cron: flags.cron, every: flags.every === undefined ? undefined : durationOf(flags.every, "--every") };
  const { cron, every } = countGiven(given) === 0 && kept !== null ? kept : given;
  if (countGiven({ cron, every }) !== 1) throw new CommandError("a schedule needs exactly one of --cron and --every", EXIT.usage);
  // An interval has no time zone, and a new expression may bring its own.
  const keepsZone = cron !== undefined && !ZONE_PREFIX.test(given.cron ?? "");
  return { cron, everyMs: every, tz: flags.tz ?? (keepsZone ? kept?.tz : undefined) };
}

function get(): Command {
  return onCluster(named("get", "print a schedule with its recent runs"), async ({ cluster, print }, [name]) => {
    const found = await scheduleStatus(cluster.client(), name!);
    if (found === null) throw new NotFoundError(`there is no schedule ${name}`);
    const { cron, tz, queue, catchUp, overlap, problem } = found;
    const every = found.every === undefined ? undefined : durationText(found.every);
    const facts = { cron, every, tz, queue, catchUp, overlap, state: formatState(found), problem, next: formatTime(found.next) };
    const runs = found.runs.map((run): Fact => ["run", formatRun(run)]);
    print.show(shownFacts([...Object.entries(facts), ...runs], found));
  });
}

function list(): Command {
  return onCluster(newCommand("list", "list all schedules"), async ({ cluster, print }) => {
    const all = await listScheduleStatuses(cluster.client());
    const rows = all.map((one) => [one.name, one.queue, formatState(one), formatTime(one.next), one.runs[0]?.outcome ?? "-"]);
    print.show(shownRows(["NAME", "QUEUE", "STATE", "NEXT", "LAST RUN"], rows, all));
  });
}

function action(command: ClientCommand, send: (context: RecipeContext, name: string) => Promise<unknown>, done: string): Command {
  return onCluster(command, async ({ cluster, print }, [name]) => {
    await send(cluster.client(), name!);
    print.show(shownLine(`Schedule ${name} ${done}`, { [done]: name }));
  });
}
