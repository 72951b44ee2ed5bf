/**
 * Which revision of a configuration each consumer uses. Consumers report it under separate keys, so that no subscriber of the values is
 * woken. A consumer that does not report within its TTL is no longer counted.
 *
 *     /quorate/config-acks/<name>/<consumer>   the revision, in decimal, on a lease that all consumers of a slice of time share
 */
import { type Bytes, ascii } from "../../bytes/bytes.ts";
import { errBadField } from "../../errors.ts";
import type { KeyValue } from "../../store/command.ts";
import type { CallOptions, ReadOptions, RecipeContext } from "../client-port.ts";
import { type Duration, milliseconds } from "../durations.ts";
import { type FollowOptions, follow, readUnder } from "../follow.ts";
import { nameOfSegment, prefixOf, segmentOf } from "../names.ts";
import { commit } from "../retry.ts";
import { foundAt, modifiedAt, oneKey, putOp, rangeOp, recordOps, txnOf } from "../requests.ts";
import { refuseUnknown } from "../unknown-options.ts";
import { untilState } from "../until-state.ts";
import { withSharedLease } from "../session/shared-lease.ts";
import { converted, inSlices } from "../../flow/steps.ts";
import type { WaitOptions } from "../locks/acquisition.ts";

const KIND = "config-acks";
/** Shared leases use the families from this number on: one for each TTL, in powers of two. */
const FAMILIES = 512;
const TTL_SECONDS_MIN = 16;
const TTL_SECONDS_MAX = 86_400;

export interface Rollout {
  /** Revision that each consumer uses. */
  consumers: ReadonlyMap<string, number>;
  /** Revision of the store as of which this is correct. */
  revision: number;
}

/**
 * Reports that a consumer uses a revision. The recorded revision never decreases. Report it again within `ttl`, by default 1 min.
 * @throws QuorateError `badField`
 */
export async function acknowledgeConfig(
  context: RecipeContext,
  name: string,
  consumer: string,
  revision: number,
  { ttl = "1m", signal }: CallOptions & { readonly ttl?: Duration | undefined } = {},
): Promise<void> {
  if (!Number.isSafeInteger(revision) || revision < 1) throw errBadField("revision", "revision must be a whole number above 0");
  const seconds = milliseconds(ttl, "ttl") / 1_000;
  if (seconds < 2 || seconds > TTL_SECONDS_MAX) throw errBadField("ttl", `ttl must be from 2s to 1d; it is ${JSON.stringify(ttl)}`);
  const key = ascii(prefixOf(KIND, name) + segmentOf(consumer, "consumer"));
  const power = Math.ceil(Math.log2(Math.max(seconds, TTL_SECONDS_MIN)));
  const ms = 2 ** power * 1_000;
  const read = [rangeOp(oneKey(key))];
  let seen = await commit(context, txnOf([], read), { signal });
  for (;;) {
    const [kv] = foundAt(seen, 0);
    const value = ascii(Math.max(revision, kv === undefined ? 0 : reportedRevision(kv)).toString());
    seen = await withSharedLease(
      context,
      { family: FAMILIES + power, sliceMs: ms, keepMs: ms },
      (lease) => {
        const request = txnOf([modifiedAt(key, kv?.modRevision ?? 0)], [putOp(key, value, lease), ...recordOps(context)], read);
        return commit(context, request, { signal });
      },
      { signal },
    );
    if (seen.succeeded) return;
  }
}

/** Reads which revision each consumer uses. */
export async function configRollout(context: RecipeContext, name: string, options: ReadOptions = {}): Promise<Rollout> {
  refuseUnknown("configRollout", options, ["signal", "serializable", "minRevision"]);
  const prefix = prefixOf(KIND, name);
  const { kvs, revision } = await readUnder(context, prefix, options);
  const consumers = new Map<string, number>();
  await recordAll(context, prefix, kvs, consumers);
  return { consumers, revision };
}

/**
 * Waits until all current consumers use a revision or a newer one. With `atLeast`, it waits only until that many consumers do.
 * At least one consumer must have reported with `acknowledge`.
 * @returns the rollout; null on timeout
 * @throws QuorateError if the store is unavailable at the timeout; the signal's reason
 */
export async function whenRolledOut(
  context: RecipeContext,
  name: string,
  revision: number,
  options: WaitOptions & { atLeast?: number | undefined } = {},
): Promise<Rollout | null> {
  refuseUnknown("whenRolledOut", options, ["wait", "signal", "atLeast"]);
  const { wait, signal, atLeast } = options;
  const prefix = prefixOf(KIND, name);
  return untilState(
    context,
    { wait, signal },
    {
      follow: (following) => followRollout(context, prefix, following),
      read: () => configRollout(context, name, { signal }),
      isReached: (rollout) => isRolledOut(rollout, revision, atLeast),
    },
  );
}

async function* followRollout(context: RecipeContext, prefix: Bytes, options: FollowOptions): AsyncGenerator<Rollout, void, void> {
  const consumers = new Map<string, number>();
  for await (const step of follow(context, prefix, options)) {
    if (step.kvs !== null) consumers.clear();
    await recordAll(context, prefix, step.kvs ?? [], consumers);
    for (const { type, kv } of step.events) {
      if (type === "put") consumers.set(consumerIn(prefix, kv), reportedRevision(kv));
      else consumers.delete(consumerIn(prefix, kv));
    }
    yield { consumers, revision: step.revision };
  }
}

export function isRolledOut({ consumers }: Rollout, revision: number, atLeast?: number): boolean {
  let done = 0;
  for (const one of consumers.values()) if (one >= revision) done++;
  return done >= (atLeast ?? Math.max(1, consumers.size));
}

function recordAll({ host }: RecipeContext, prefix: Bytes, kvs: readonly KeyValue[], consumers: Map<string, number>): Promise<unknown> {
  return inSlices(
    host,
    kvs.length,
    converted(kvs, (kv) => void consumers.set(consumerIn(prefix, kv), reportedRevision(kv))),
  );
}

function consumerIn(prefix: Bytes, { key }: KeyValue): string {
  return nameOfSegment(key.slice(prefix.length) as Bytes);
}

/** The revision that a consumer has reported; 0 if another program wrote a non-numeric value. */
function reportedRevision({ value }: KeyValue): number {
  return /^\d{1,15}$/.test(value) ? Number(value) : 0;
}
