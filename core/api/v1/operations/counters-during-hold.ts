/**
 * Counters and rate limits during the upgrade hold, at state-machine version 8. The member decides with the function of the state machine,
 * and writes the result with a compare-and-swap. A subject is then a key, on a lease that all subjects of a slice of time share.
 */
import { type Bytes, ascii } from "../../../bytes/bytes.ts";
import { type QuorateError, errContended, errWaitCanceled, isQuorateError, isReason } from "../../../errors.ts";
import { notDeleted, notWrittenAfter } from "../../../recipes/counters/counter-shards.ts";
import { withClusterPermit } from "../../../recipes/permits.ts";
import { extrasOp, modifiedAt, oneKey, putOp, readOf, txnOf } from "../../../recipes/requests.ts";
import { sharedLeaseFor, withSharedLease } from "../../../recipes/session/shared-lease.ts";
import { timestampMs } from "../../../recipes/timestamps.ts";
import {
  type AddCommand,
  type CommandSession,
  type Compare,
  type CounterCommand,
  type LeaseId,
  NO_LEASE,
  type Operation,
  type TakeCommand,
} from "../../../store/command.ts";
import { shardsOf, withNote } from "../../../store/counters/counters.ts";
import { refillMs } from "../../../store/counters/gcra.ts";
import { formatTaken, ruleKeyOf } from "../../../store/counters/limit-usage.ts";
import { COUNTER_STATE_VERSION } from "../../../store/state-machine-version.ts";
import type { StoreView } from "../../../store/store-view.ts";
import type { ApiReply } from "../../http/exchange.ts";
import { problemReply } from "../../http/problem.ts";
import type { Call } from "../framework/operation.ts";

/** The part of `Delivery` that is used here. */
interface HeldDelivery {
  readonly call: Call;
  readonly command: CounterCommand;
  readonly session: CommandSession | undefined;
  readonly format: (note: Bytes, revision: number) => ApiReply;
  checkLocally(): ApiReply | undefined;
}

/** A decision, and the transaction that makes it valid. */
interface Swap {
  readonly compare: readonly Compare[];
  /** The new value of the key, if it changes. */
  readonly value?: Bytes;
  /** How long the key is needed. Default: forever. */
  readonly keepMs?: number;
  /** What the record of the request ID and the dedup record get, if the request has them. */
  readonly record?: string;
  readonly dedupNote?: Bytes;
  readonly reply: (revision: number) => ApiReply;
}

/** Only another member, or the additions to shards under a bounded one, can win a race. */
const ATTEMPTS_MAX = 64;
const CONTENDED_RETRY_MS = 100;

/** @returns undefined if the hold has ended, and nothing was written */
export function compareAndSwap(delivery: HeldDelivery): Promise<ApiReply | undefined> {
  const { member, request, services } = delivery.call;
  const { store } = services.member;
  return withClusterPermit(services.host, `write ${delivery.command.key}`, async () => {
    // Under overload, the queue would otherwise consist of requests that have timed out.
    if (request.isGone?.() === true) throw errWaitCanceled();
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      // The first attempt needs no barrier, because its comparisons confirm everything that it has read.
      if (attempt > 0) await member.readBarrier();
      if (store.rules >= COUNTER_STATE_VERSION) return undefined;
      const isCurrent = attempt > 0;
      const earlier = isCurrent ? delivery.checkLocally() : undefined;
      if (earlier !== undefined) return earlier;
      const swap = plan(delivery, store, isCurrent);
      if (swap.value === undefined && !isCurrent) continue;
      const revision = await write(delivery, swap);
      if (revision !== undefined) return swap.reply(revision);
    }
    throw errContended({ retryAfterMs: CONTENDED_RETRY_MS });
  });
}

function plan(delivery: HeldDelivery, store: StoreView, isCurrent: boolean): Swap {
  const { command } = delivery;
  try {
    return command.kind === "add" ? planAdd(delivery, command, store, isCurrent) : planTake(delivery, command, store);
  } catch (error) {
    if (!isQuorateError(error)) throw error;
    return refusal(command, error);
  }
}

/** The refusal of an addition is recorded, so that a delayed copy of the request cannot succeed. */
function refusal({ kind }: CounterCommand, error: QuorateError): Swap {
  const reply = (): never => {
    throw error;
  };
  return { compare: [], reply, ...(kind === "add" && { record: JSON.stringify(problemReply(error)) }) };
}

function unchanged(store: StoreView, key: Bytes): Compare {
  return modifiedAt(key, store.range(readOf(oneKey(key))).kvs[0]?.modRevision ?? 0);
}

function planAdd({ format }: HeldDelivery, command: AddCommand, store: StoreView, isCurrent: boolean): Swap {
  const { own, total } = store.counters.planAdd(command);
  const shards = shardsOf(command.key);
  const { kvs } = store.range(readOf(shards));
  // Without a bound, shards may change after they were read. Otherwise busy ones would keep the addition from ever succeeding.
  const mayChange = (command.min ?? command.max) === null && isCurrent;
  const comparesShards = !mayChange && command.omitsShards !== true;
  const ofShards = comparesShards ? [notWrittenAfter(shards, store.revision), ...notDeleted(kvs)] : [];
  const note = ascii(String(total));
  const compare = [unchanged(store, command.key), ...ofShards];
  return { compare, value: ascii(String(own)), record: `\n${note}`, dedupNote: note, reply: (revision) => format(note, revision) };
}

function planTake({ call, format }: HeldDelivery, command: TakeCommand, store: StoreView): Swap {
  const now = timestampMs(call.services.host);
  const { verdict, rate, next } = store.counters.planTake(command, now);
  const note = formatTaken(verdict);
  const reply = (revision: number): ApiReply => format(note, revision);
  if (next === null) return { compare: [], reply };
  const [first, ...others] = next;
  return {
    compare: [unchanged(store, command.key), unchanged(store, ruleKeyOf(command.key))],
    value: ascii(JSON.stringify({ ...first, ...(others.length > 0 && { others }) })),
    keepMs: Math.max(refillMs(rate), ...others.map(({ tat, under }) => tat - Math.max(now, under![0]))),
    ...(verdict.ok && { record: `\n${note}`, dedupNote: ascii(JSON.stringify(verdict)) }),
    reply,
  };
}

/** @returns the revision; undefined if another write or delivery was first */
async function write({ call, command, session }: HeldDelivery, swap: Swap): Promise<number | undefined> {
  const { value, keepMs, record, dedupNote } = swap;
  const { key, conditions = txnOf([], []) } = command;
  const records: Operation[] = dedupNote === undefined ? [] : [...withNote(conditions, dedupNote).success];
  if (session !== undefined && record !== undefined) records.push(extrasOp({ records: [{ session, text: record as Bytes }] }));
  if (value === undefined && records.length === 0) return call.services.member.store.revision;
  const send = (lease: LeaseId) => {
    const writes = value === undefined ? records : [putOp(key, value, lease), ...records];
    return call.member.propose({ kind: "txn", ...txnOf([...conditions.compare, ...swap.compare], writes) }, { isFromRecipe: true });
  };
  try {
    const { result, revision } = await (keepMs === undefined
      ? send(NO_LEASE)
      : withSharedLease(call.context, sharedLeaseFor(keepMs), send));
    return result.succeeded ? revision : undefined;
  } catch (error) {
    if (isReason(error, "requestRepeated")) return undefined;
    throw error;
  }
}
