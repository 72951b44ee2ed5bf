/** Counts the messages of a queue, and delivers or deletes its dead messages. */
import { successor } from "../../bytes/bytes.ts";
import type { KeyRange, KeyValue, Operation, RangeRequest } from "../../store/command.ts";
import type { AsOf, CallOptions, ReadOptions, RecipeContext } from "../client-port.ts";
import { dueDelays, dueIn, moveEach, promoteAll } from "./queue-due.ts";
import { type QueueHold, holdOf } from "./queue-gate.ts";
import { PART, STATE, backoffEnd, conditionKey, heldIn, itemIn, queueKey, visibleKey, visiblePrefix } from "./queue-keys.ts";
import { segmentOf } from "../names.ts";
import { type QueueSettings, settingsIn, settingsOp, targetOp } from "./queue-settings.ts";
import { commit, isCompacted, withRetries } from "../retry.ts";
import { deleteOp, foundAt, keysUnder, modifiedAt, oneKey, putOp, rangeOp, readOf, txnOf } from "../requests.ts";

const REDRIVE_PAGE = 16;
/** Delayed messages are ordered by their due time. Of those that are due, this many are searched for the oldest. */
const DUE_KEYS_MAX = 16;

/** The number of messages in each state, and the settings of a queue. */
export interface QueueState extends AsOf {
  /** Messages that are due, including those that wait for their group or a condition. */
  visible: number;
  /** Messages whose delay has not ended. */
  delayed: number;
  /** Messages that were taken and are not yet acknowledged. */
  inFlight: number;
  /** Dead letters, which are no longer delivered. */
  dead: number;
  /** When the oldest visible message was added, in ms since 1970; null if unknown. */
  oldestAtMs: number | null;
  /** Only while a condition holds back all deliveries. */
  held?: QueueHold;
  /** Settings of the queue. */
  settings: QueueSettings;
}

/** Counts the messages in each state. */
export async function queueState(context: RecipeContext, name: string, options: ReadOptions = {}): Promise<QueueState> {
  const all = [STATE.visible, STATE.delayed, STATE.inFlight, STATE.dead].map((statePrefix) => keysUnder(queueKey(name, statePrefix)));
  const [late, due] = [dueIn(name, STATE.inFlight, context.host), dueIn(name, STATE.delayed, context.host)];
  const counts = [...all, due].map((range) => rangeOp(range, { countOnly: true }));
  const first = (range: KeyRange, limit: number): Operation => rangeOp(range, { limit, keysOnly: true, skipCount: true });
  const heads = [first(due, DUE_KEYS_MAX), ...Array.from({ length: 10 }, (_, priority) => first(numberedIn(name, priority), 1))];
  const groups = rangeOp(keysUnder(queueKey(name, PART.groups)));
  const condition = rangeOp(oneKey(conditionKey(name)));
  const request = txnOf([], [...counts, settingsOp(name), rangeOp(late, { keysOnly: true }), groups, targetOp(name), ...heads, condition]);
  const result = await commit(context, request, options);
  const [visible = 0, delayed = 0, inFlight = 0, dead = 0, dueByTime = 0] = result.responses.map((one) =>
    one.op === "range" ? one.count : 0,
  );
  const ended = await dueDelays(context, name, due, { ...options, revision: result.revision });
  const dueNow = dueByTime + ended.length;
  const settings = settingsIn(foundAt(result, 5)[0], foundAt(result, 8)[0]);
  const returning = foundAt(result, 6).flatMap(({ key }) => itemIn(key) ?? []);
  const again = returning.filter(({ deliveries }) => deliveries < settings.maxDeliveries);
  const oldest = [...heads.flatMap((_, at) => foundAt(result, 9 + at)), ...ended].flatMap(({ key }) => itemIn(key) ?? []);
  const addedAt = [...oldest, ...again].flatMap(({ putAt }) => putAt ?? []);
  const backoffs = foundAt(result, 7).flatMap((group) => backoffEnd(group) ?? []);
  const retrying = backoffs.filter((end) => queueKey(name, STATE.inFlight + end) >= late.end).length;
  const held = await holdOf(context, name, foundAt(result, 9 + heads.length)[0], options);
  return {
    visible: visible + dueNow + again.length,
    delayed: delayed - dueNow + retrying,
    inFlight: inFlight - returning.length - retrying,
    dead: dead + returning.length - again.length,
    oldestAtMs: addedAt.length === 0 ? null : addedAt.reduce((a, b) => Math.min(a, b)),
    ...(held && { held }),
    settings,
    revision: result.revision,
  };
}

/** The visible messages of a priority, oldest first, without other keys such as a directory of v2. */
function numberedIn(name: string, priority: number): KeyRange {
  return { key: queueKey(name, `${visiblePrefix(priority)}0`), end: queueKey(name, `${visiblePrefix(priority)}:`) };
}

export interface RedriveOptions extends CallOptions {
  /** Only the message with this ID. */
  id?: string | undefined;
  /** Returns the revision at which to select the dead messages. Default: the current one. */
  asOf?: (() => Promise<number>) | undefined;
  /** @internal Only the messages for which this holds. */
  only?: ((kv: KeyValue) => boolean) | undefined;
}

/** Requeues dead-lettered messages at their original positions, and resets their delivery counts. @returns their number */
export async function redriveDead(
  context: RecipeContext,
  name: string,
  { id, asOf, only, ...options }: RedriveOptions = {},
): Promise<number> {
  await promoteAll(context, name, options);
  let revision = (await asOf?.()) ?? 0;
  const all = keysUnder(queueKey(name, `${STATE.dead}${id === undefined ? "" : segmentOf(id, "id")}`));
  /** @param serializable only after a linearizable read, at its revision or for keys that it found */
  const read = async (range: KeyRange, more: Partial<RangeRequest>, serializable: boolean): Promise<readonly KeyValue[]> =>
    (await withRetries(context, () => context.store.range(readOf(range, more), { ...options, serializable }), options)).kvs;
  let count = 0;
  for (let rest = all; ;) {
    let page: readonly KeyValue[];
    try {
      page = await read(rest, { revision, limit: REDRIVE_PAGE, skipCount: true }, revision > 0 && rest !== all);
    } catch (error) {
      if (revision === 0 || !isCompacted(error)) throw error;
      revision = 0; // that revision is compacted, so redrive all that are dead now
      continue;
    }
    const last = page.at(-1)?.key;
    if (last === undefined) return count;
    const end = successor(last);
    // An earlier attempt may have moved thousands. To find that out by a transaction for each would take as long as the first time.
    const left = revision === 0 ? page : await read({ key: rest.key, end }, { keysOnly: true }, true);
    const dead = new Map(left.map(({ key, modRevision }) => [key, modRevision]));
    const moved = await moveEach(page, async (kv): Promise<boolean> => {
      const item = itemIn(kv.key);
      if (item === undefined || (id !== undefined && item.id !== id)) return false; // a foreign key, or not the requested message
      if (only?.(kv) === false) return false;
      if (dead.get(kv.key) !== kv.modRevision) return true;
      const { held, body } = heldIn(kv.value);
      const to = visibleKey(name, held.priority, { ...item, deliveries: 0 });
      const move = txnOf([modifiedAt(kv.key, kv.modRevision)], [deleteOp(oneKey(kv.key)), putOp(to, body)]);
      return withRetries(
        context,
        async (isAgain) => (await context.store.txn(move, options)).succeeded || isAgain || revision > 0,
        options,
      );
    });
    count += moved.filter(Boolean).length;
    rest = { ...all, key: end };
  }
}

/**
 * Deletes the dead messages.
 * @param options of the transaction that deletes them
 * @returns their number
 */
export async function purgeDead(context: RecipeContext, name: string, options: CallOptions = {}): Promise<number> {
  const { signal } = options;
  const before = await promoteAll(context, name, { signal });
  const all = keysUnder(queueKey(name, STATE.dead));
  return withRetries(
    context,
    async (isAgain) => {
      const { responses } = await context.store.txn(txnOf([], [deleteOp(all)]), options);
      const [first] = responses;
      const deleted = first?.op === "delete" ? first.deleted : 0;
      return isAgain ? Math.max(deleted, await countAt(context, all, before)) : deleted;
    },
    options,
  );
}

/** Counts keys as of an earlier revision; 0 if that history is gone. */
async function countAt(context: RecipeContext, keys: KeyRange, revision: number): Promise<number> {
  try {
    return (await context.store.range(readOf(keys, { revision, countOnly: true }))).count;
  } catch (error) {
    if (isCompacted(error)) return 0;
    throw error;
  }
}
