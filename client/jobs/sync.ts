/**
 * Makes the store match a set of jobs. A job's queue, schedule and subscription have the same name, and its prefix marks them as part of
 * the set. No other record is kept, so an interrupted run is completed by the next one.
 */
import { errBadField, isQuorateError } from "../../core/errors.ts";
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import { segmentOf } from "../../core/recipes/names.ts";
import { type FullClient, scheduleOf } from "../full-client.ts";
import { countRetries, runRetries } from "../queues/queue-messages.ts";
import { listScheduleStatuses, putSchedule } from "../queues/schedule.ts";
import { deleteSubscription, setSubscription } from "../push/subscription.ts";
import { type Target, type TargetState, listTargets, removeTarget, sendCommand, setTarget } from "../push/target.ts";
import { findRouteProblem } from "./check-route.ts";
import type { JobsConnection } from "./connection.ts";
import type { JobDefinition } from "./job.ts";
import { logUndefinedJobs } from "./missing-targets.ts";
import { withSyncLock } from "./sync-lock.ts";
import { logRejection } from "../../core/recipes/callbacks.ts";

/** Where `jobs.fetch` is served. Set exactly one of `url`, `service` and `binding`. */
export interface SyncOptions extends Pick<Target, "url" | "service" | "binding" | "path" | "headers"> {
  /** Allows the jobs to move to another origin. Default false, so that a preview cannot take over the jobs of production. */
  move?: boolean | undefined;
  /** Receives each line of the difference, such as `+ schedule jobs.nightly`. Default: `console.log`. */
  log?: ((line: string) => void) | undefined;
}

/** What `sync` has done, with entries such as `job welcome`, `schedule nightly` and `subscription prices`. */
export interface SyncResult {
  /** What did not exist before. */
  added: string[];
  /** What has other settings now. */
  changed: string[];
  /** What is no longer defined. */
  removed: string[];
  /** Set unless the address has confirmed that it can run all jobs: what has answered, or why it was not checked. */
  problem?: string;
}

interface Declaration extends Pick<JobDefinition, "schedule" | "source"> {
  readonly queue: string;
  readonly target: Target;
}

interface Declared {
  readonly targets: readonly TargetState[];
  readonly schedules: readonly { readonly name: string }[];
  readonly subscriptions: readonly { readonly name: string }[];
  /** For each entry of a `SyncResult`, a text that changes with its settings. */
  readonly versions: ReadonlyMap<string, string>;
}

/** @param jobs by the name of their queue, which starts with `prefix` */
export async function syncJobs(
  connection: JobsConnection,
  prefix: string,
  jobs: ReadonlyMap<string, JobDefinition>,
  // oxlint-disable-next-line no-console -- the difference belongs in the log of the deployment
  { move = false, log: print = console.log, ...address }: SyncOptions,
): Promise<SyncResult> {
  const to = locate(address);
  const q = connection.client();
  const log = (line: string): void => logRejection(q.host, "log", print(line));
  const declarations: Declaration[] = [];
  for (const [queue, job] of jobs)
    declarations.push({
      ...job,
      queue,
      target: { protocol: "jobs", ...job.target, ...address, secret: await connection.targetSecret(queue) },
    });

  const result = await withSyncLock(q, prefix, log, async (writer) => {
    const before = await readDeclared(q, prefix);
    for (const target of move ? [] : before.targets) checkLocation(target, to, jobs.has(target.queue));
    for (const declaration of declarations) {
      try {
        await declareJob(writer, declaration);
      } catch (error) {
        log(`! job ${declaration.queue} could not be declared`);
        throw error;
      }
    }
    await removeUndefined(writer, before, jobs);
    return compare(before.versions, (await readDeclared(q, prefix)).versions);
  });

  await logUndefinedJobs(q, prefix, jobs, log);
  await logOverriddenLimits(q, declarations, log);
  const lines = Object.entries({ "+": result.added, "~": result.changed, "-": result.removed }).flatMap(([sign, entries]) =>
    entries.map((entry) => `${sign} ${withQueueName(entry, prefix)}`),
  );
  for (const line of lines) log(line);
  const problem = await findRouteProblem(q, to.origin + to.pathname, jobs.keys());
  if (problem !== undefined) log(`! ${problem}`);
  else if (lines.length === 0) log("Jobs are up to date.");
  await retryFailedJobs(q, jobs.keys(), log);
  return { ...result, ...(problem !== undefined && { problem }) };
}

/** A deployment is usually the fix. An error here does not fail it, because the messages are still retried when they are due. */
async function retryFailedJobs(q: FullClient, queues: Iterable<string>, log: (line: string) => void): Promise<void> {
  for (const queue of queues) {
    try {
      const count = (await countRetries(q, queue)) === 0 ? 0 : await runRetries(q, queue);
      if (count > 0) log(`Retrying ${count} failed ${count === 1 ? "message" : "messages"} of ${queue} now.`);
    } catch (error) {
      if (!isQuorateError(error)) throw error;
      log(`! failed messages of ${queue} may still wait for their retry: ${error.message}`);
    }
  }
}

function declareJob(writer: RecipeContext, { queue, target, schedule, source }: Declaration): Promise<unknown> {
  if (schedule) return putSchedule(writer, queue, scheduleOf({ ...schedule, queue, target }));
  return source ? setSubscription(writer, queue, { source, target }) : setTarget(writer, queue, target);
}

/** The settings of a queue belong to its operator, so they are reported and not changed. */
async function logOverriddenLimits(q: FullClient, declarations: readonly Declaration[], log: (line: string) => void): Promise<void> {
  for (const { queue, target } of declarations) {
    if (target.maxAttempts === undefined) continue;
    const { maxDeliveries } = (await q.queue(queue).state()).settings;
    if (maxDeliveries !== target.maxAttempts)
      log(`! the queue ${queue} sets maxDeliveries to ${maxDeliveries}, which overrides the job's maxAttempts of ${target.maxAttempts}`);
  }
}

async function removeUndefined(writer: RecipeContext, declared: Declared, jobs: ReadonlyMap<string, JobDefinition>): Promise<void> {
  for (const { name } of declared.schedules)
    if (!jobs.get(name)?.schedule) await sendCommand(writer, "DELETE", `/v1/schedules/${segmentOf(name)}`, {});
  for (const { name } of declared.subscriptions) if (!jobs.get(name)?.source) await deleteSubscription(writer, name);
  for (const { queue } of declared.targets) if (!jobs.has(queue)) await removeTarget(writer, queue);
}

async function readDeclared(q: FullClient, prefix: string): Promise<Declared> {
  const isOwn = ({ queue, name = queue }: { queue: string; name?: string }): boolean => name === queue && queue.startsWith(prefix);
  const targets = (await listTargets(q)).filter(isOwn);
  const schedules = (await listScheduleStatuses(q)).filter(isOwn);
  const subscriptions = (await q.subscriptions.list()).filter(isOwn);
  const entry = (kind: string, queue: string, settings: unknown): [string, string] => [
    `${kind} ${queue.slice(prefix.length)}`,
    JSON.stringify(settings),
  ];
  const versions = new Map([
    ...targets.map(({ queue, revision }) => entry("job", queue, revision)),
    ...schedules.map(({ queue, cron, every, tz, catchUp, overlap }) => entry("schedule", queue, [cron, every, tz, catchUp, overlap])),
    ...subscriptions.map(({ queue, source }) => entry("subscription", queue, source)),
  ]);
  return { targets, schedules, subscriptions, versions };
}

function compare(before: Declared["versions"], after: Declared["versions"]): SyncResult {
  return {
    added: [...after.keys()].filter((entry) => !before.has(entry)),
    changed: [...after.keys()].filter((entry) => before.has(entry) && before.get(entry) !== after.get(entry)),
    removed: [...before.keys()].filter((entry) => !after.has(entry)),
  };
}

/** Turns `schedule nightly` into `schedule jobs.nightly`, which is the name that commands and the console use. */
function withQueueName(entry: string, prefix: string): string {
  return entry.replace(" ", ` ${prefix}`);
}

type Route = Pick<URL, "origin" | "pathname">;

function locate({ url = "", service, binding, path = "/" }: Pick<Target, "url" | "service" | "binding" | "path">): Route {
  if (service || binding) return { origin: service ? `service ${service}` : `binding ${binding}`, pathname: path.split("?")[0]! };
  if (/^https?:/i.test(url) && URL.canParse(url)) return new URL(url);
  throw errBadField("url", "url must be the full address of the route that serves the jobs, such as https://shop.example/api/jobs");
}

/** Refuses to change a target that probably belongs to another deployment, or to another set of jobs. */
function checkLocation(target: TargetState, to: Route, isDefined: boolean): void {
  const from = locate(target);
  if (from.origin !== to.origin)
    throw errBadField("url", `the jobs run at ${from.origin}. A preview needs its own app. To move them to ${to.origin}, pass move: true`);
  if (!isDefined && from.pathname !== to.pathname)
    throw errBadField(
      "url",
      `${target.queue} runs at ${from.pathname}. A second set of jobs needs its own name in defineJobs. To replace the first, pass move: true`,
    );
}
