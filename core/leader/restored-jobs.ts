/** Decides what becomes of the jobs in a backup, for every kind of restore. See restore-keys.ts for what is written. */
import { type Bytes, EMPTY, ascii, fromUint8Array } from "../bytes/bytes.ts";
import { kindPrefix } from "../recipes/names.ts";
import { SUBSCRIPTIONS } from "../recipes/push/subscription.ts";
import { isTargetKey } from "../recipes/push/target-keys.ts";
import { keysUnder, putOp, txnOf } from "../recipes/requests.ts";
import { objectIn } from "../recipes/stored.ts";
import { type AuthView, ROOT } from "../store/auth/auth-store.ts";
import type { Command, KeyRange, Operation } from "../store/command.ts";
import { isInRange } from "../store/mvcc/key-range.ts";
import type { Content, ReadVersion } from "../store/mvcc/version.ts";
import { SCHEDULES } from "../access/schedule-author.ts";
import { DEFAULT_NAMESPACE } from "../store/default-namespace.ts";
import { PAUSED_KEY, RESTORED_REVISION_KEY, RESUME_COMMAND } from "./restore-keys.ts";

/** Includes every key that `planRestoredJobs` needs. */
export const RECIPE_KEYS: KeyRange = keysUnder(ascii("/quorate/"));
const SERVICES = kindPrefix("services");

export interface RestoredJobs {
  readonly isPaused: boolean;
  /** What the push targets and health checks call, sorted. URLs have only scheme and host, because the rest may be secret. */
  readonly destinations: readonly string[];
  /** To apply before any job runs. They depend only on the arguments, so members that are restored separately agree. */
  readonly writes: readonly Operation[];
}

export interface RestoredJobsOptions {
  /** Revision of the backup. */
  readonly revision: number;
  /** Whether the original may still be running. Only then are jobs paused, and only if there are any. */
  readonly isCopy: boolean;
}

/** @param keys of one store in the backup, in byte order */
export function planRestoredJobs(
  keys: Iterable<Pick<ReadVersion, "key" | "value">>,
  { revision, isCopy }: RestoredJobsOptions,
): RestoredJobs {
  const destinations = new Set<string>();
  let [hasJobs, hasTargets, wasPaused] = [false, false, false];
  let restoredRevision = ascii(String(revision));
  for (const { key, value } of keys) {
    if (key >= RECIPE_KEYS.end) break;
    if (key === PAUSED_KEY) wasPaused = true;
    // The revision of an earlier restore is kept, so that the messages added since then keep their `webhook-id`.
    else if (key === RESTORED_REVISION_KEY) restoredRevision = bytesOf(value);
    else if (isJob(key, value)) {
      const destination = destinationIn(key, value);
      if (destination !== undefined) destinations.add(destination);
      hasJobs = true;
      hasTargets ||= isTargetKey(key);
    }
  }
  const isPaused = wasPaused || (isCopy && hasJobs);
  const writes = [...(isPaused ? [putOp(PAUSED_KEY, EMPTY)] : []), ...(hasTargets ? [putOp(RESTORED_REVISION_KEY, restoredRevision)] : [])];
  return { isPaused, destinations: [...destinations].toSorted(), writes };
}

/** Whether a key is a schedule, a subscription, a push target or a service instance with a health check. */
export function isJob(key: Bytes, value: Content): boolean {
  return isInRange(key, SCHEDULES) || isInRange(key, SUBSCRIPTIONS) || destinationIn(key, value) !== undefined;
}

const bytesOf = (value: Content): Bytes => (typeof value === "string" ? value : fromUint8Array(value));

/** What a push target or the health check of a service instance calls; undefined for any other key. */
export function destinationIn(key: Bytes, value: Content): string | undefined {
  if (!isTargetKey(key) && !key.startsWith(SERVICES)) return undefined;
  const stored = objectIn(bytesOf(value));
  const { url, service, binding } = ((isTargetKey(key) ? stored : stored?.["check"]) ?? {}) as Record<string, unknown>;
  if (typeof url === "string" && URL.canParse(url)) {
    const { protocol, host } = new URL(url);
    return `${protocol}//${host}`;
  }
  if (typeof service === "string") return `service ${JSON.stringify(service)}`;
  return typeof binding === "string" ? `binding ${JSON.stringify(binding)}` : undefined;
}

/** The writes of a plan as a command of root, for a restore that works on the state directly. */
export function restoreCommandOf(
  { writes }: Pick<RestoredJobs, "writes">,
  auth: Pick<AuthView, "enabled" | "revision">,
): Extract<Command, { kind: "txn" }> {
  // The store's clock never goes back, so the time 0 leaves it unchanged.
  return { kind: "txn", ...txnOf([], writes), time: 0, ...(auth.enabled && { auth: { user: ROOT, revision: auth.revision } }) };
}

/** What to tell the operator; undefined if nothing is paused or called. */
export function describeJobs(store: string, { isPaused, destinations }: Omit<RestoredJobs, "writes">): string | undefined {
  const called = destinations.join(", ");
  if (!isPaused) return called === "" ? undefined : `The push targets and health checks of ${store} will call: ${called}`;
  const path = store === DEFAULT_NAMESPACE ? "" : `/ns/${store}`;
  return (
    `The schedules, subscriptions, push targets and health checks of ${store} are paused.${called && ` They would call: ${called}.`} ` +
    `To resume them, run: ${RESUME_COMMAND} --endpoints URL${path}`
  );
}
