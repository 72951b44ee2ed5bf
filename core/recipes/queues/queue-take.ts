/**
 * Delivers messages: those that are due become visible, and visible ones are claimed by a compare with the state that was read. Unless
 * messages are due or other clients interfere, one transaction serves any number of requests, with their acknowledgements and records.
 */
import { errBadField, isReason } from "../../errors.ts";
import type { KeyValue, Operation, TxnResult } from "../../store/command.ts";
import type { AsOf, CallOptions, RecipeContext } from "../client-port.ts";
import { type Handover, claimTxn, claimedOf, claimsMax, flightKeyOf, messageOf } from "./queue-claim.ts";
import { MOVED_BYTES_MAX, promote } from "./queue-due.ts";
import { VISIBILITY_MS_MAX, acknowledgeAll, isOver, receiptIn } from "./queue-flight.ts";
import { gateIn, isOpenNow, watchedBy } from "./queue-gate.ts";
import { PART, STATE, parseTime, queueKey, timeDigits } from "./queue-keys.ts";
import type { Receipt } from "./queue-outcome.ts";
import { type Ready, type Seen, readBodies, scan } from "./queue-scan.ts";
import { checkSpan } from "./queue-settings.ts";
import { type TakeRequest, type TakenMessages, Taker } from "./queue-taker.ts";
import { isTransient, isUnknown, readKeys } from "../retry.ts";
import { extrasOp, foundAt, keysUnder, oneKey, readOf } from "../requests.ts";
import { openScope } from "../scope.ts";
import { type Expected, untilEvent } from "../until-event.ts";
import { aheadMs, timestampMs } from "../timestamps.ts";

export type { Message } from "./queue-claim.ts";
export type { TakenMessages } from "./queue-taker.ts";

export const VISIBILITY_MS = 30_000;
const TAKE_MAX = 100;
/** Maximum number of reads in one take. A further read is needed when another message has come first since the last one. */
const SCANS_MAX = 8;
/** After losing this many messages to other consumers, a take reads the queue again instead of trying the next ones. */
const LOST_MAX = 32;
/** Maximum number of times that a take moves due messages. It repeats that while none of them can be claimed. */
const PROMOTIONS_MAX = 64;
/** The key or group that a condition waits for is outside of the queue, so it is checked again after this time. */
const CONDITION_CHECK_MS = 1_000;

export interface TakeMessagesOptions extends CallOptions {
  /** Maximum number of messages, up to 100. Default 1. */
  max?: number | undefined;
  /** Visibility timeout in ms, after which an unacknowledged message is redelivered. Default 30 s, at most 12 h. */
  visibilityMs?: number | undefined;
  /** Name of the consumer. It is stored with the message, to help find out who is working on it. */
  consumer?: string | undefined;
  /** Remove the messages at once, so that none is delivered twice. A message can be lost then. */
  pop?: boolean | undefined;
  /** Receipts to acknowledge first, up to 100. If one has expired, no messages are taken. */
  acknowledge?: readonly string[] | undefined;
}

/**
 * Takes the available messages. If the response is lost, claimed messages are redelivered after their visibility timeout.
 * @throws QuorateError `badField`; `receiptExpired` as `acknowledgeAll` does
 */
export function takeMessages(context: RecipeContext, name: string, options: TakeMessagesOptions = {}): Promise<TakenMessages> {
  return new Promise((resolve, reject) => {
    const { max = 1, consumer, acknowledge = [] } = options;
    if (!Number.isInteger(max) || max < 1 || max > TAKE_MAX) throw errBadField("max", `max: must be from 1 to ${TAKE_MAX}`);
    takeFor(context, name, [{ max, consumer, acknowledge, resolve, reject }], options).catch(reject);
  });
}

/** What requests must have in common to be served together. */
export type SharedTakeOptions = Pick<TakeMessagesOptions, "visibilityMs" | "pop" | "signal"> &
  Pick<TakeOptions, "beside" | "watchesCondition" | "readsLocally" | "pauseOthers">;

/**
 * Serves requests in their order, and settles them. Together they may take up to 100 messages, and acknowledge as many.
 * @throws QuorateError that applies to the requests that are not settled
 */
export async function takeFor(
  context: RecipeContext,
  name: string,
  requests: readonly TakeRequest[],
  { visibilityMs = VISIBILITY_MS, pop = false, signal, beside, watchesCondition, readsLocally, pauseOthers }: SharedTakeOptions,
): Promise<void> {
  checkSpan(visibilityMs, VISIBILITY_MS_MAX, "visibility");
  await new Take(context, name, requests, { visibilityMs, pop, signal, beside, watchesCondition, readsLocally, pauseOthers }).run();
}

/**
 * - `gone`: another client was faster, or a receipt has expired. The following messages of the scan may still be claimed.
 * - `overtaken`: another message goes first, the first one may not be claimed now, or a request was a repeat. A new scan is needed.
 * - `tooLarge`: the messages have to be claimed in smaller parts.
 */
type ClaimOutcome = "claimed" | "gone" | "overtaken" | "tooLarge";

/** Pauses the takes of other members. @returns a function that resumes them */
export type PauseOthers = () => Promise<() => void>;

interface TakeOptions extends CallOptions {
  readonly visibilityMs: number;
  readonly pop: boolean;
  /** Further operations of the write that acknowledges. */
  readonly beside?: readonly Operation[] | undefined;
  /** Whether the caller notices new keys among those that a condition waits for, so that it needs no time to check again. */
  readonly watchesCondition?: boolean | undefined;
  /**
   * Scans the member's local data, which saves a round trip. The claim compares the messages that it takes, but cannot notice those that
   * the scan has missed. So the caller must have made a linearizable read on this member since it began, and must watch the queue.
   */
  readonly readsLocally?: boolean | undefined;
  /** Called after a lost race, if messages are left. Set on a follower, which would otherwise lose every race against a busy leader. */
  readonly pauseOthers?: PauseOthers | undefined;
}

/** The messages that one claim gives to one request. */
interface Share {
  readonly taker: Taker;
  readonly handovers: readonly Handover[];
}

class Take {
  readonly #context: RecipeContext;
  readonly #name: string;
  readonly #options: TakeOptions;
  readonly #takers: readonly Taker[];
  /** The acknowledgements of all requests, until they are done. Only the first claim can have any. */
  #receipts: readonly Receipt[] = [];
  #position: Omit<TakenMessages, "messages"> = { revision: 0, nextAtMs: null };
  /** Whether a claim of a follower has failed. The member has applied that entry, so its local data is recent enough from then on. */
  #hasLost = false;
  #resumeOthers: (() => void) | undefined;
  /** How often this take has made due messages visible, and whether the last time left some. */
  #promotions = 0;
  #isMoreDue = false;

  constructor(context: RecipeContext, name: string, requests: readonly TakeRequest[], options: TakeOptions) {
    this.#context = context;
    this.#name = name;
    this.#options = options;
    this.#takers = requests.map((request) => new Taker(request));
    for (const taker of this.#takers) {
      try {
        this.#receipts = this.#receipts.concat(taker.request.acknowledge.map((receipt) => receiptIn(name, receipt)));
      } catch (error) {
        taker.reject(error);
      }
    }
  }

  get #wanted(): number {
    return this.#takers.reduce((sum, { wanted }) => sum + wanted, 0);
  }

  get #needsPause(): boolean {
    return this.#hasLost && this.#resumeOthers === undefined;
  }

  async run(): Promise<void> {
    try {
      await this.#serve();
    } catch (error) {
      // Return what was claimed; the error will occur again.
      for (const taker of this.#takers) if (taker.messages.length > 0) taker.resolve(this.#position);
      throw error;
    } finally {
      this.#resumeOthers?.();
    }
    for (const taker of this.#takers) taker.resolve(this.#position);
  }

  /** Scans the queue and acts on what it finds, until the requests are served or nothing more can be claimed. */
  async #serve(): Promise<void> {
    const context = this.#context;
    const { signal, readsLocally, pauseOthers } = this.#options;
    let isWide = false;
    for (let scans = 1; this.#wanted > 0; scans++) {
      const serializable = readsLocally === true || this.#hasLost;
      const seen = await scan(context, this.#name, { count: this.#wanted, leaving: this.#receipts, isWide, signal, serializable });
      if (this.#needsPause && seen.ready.length > 0) {
        this.#resumeOthers = await pauseOthers!();
        continue;
      }
      if (this.#shouldPromote(seen)) {
        await this.#promote();
        continue;
      }

      const { condition, revision } = seen;
      const isOpen = condition === null || (await isOpenNow(context, this.#name, condition, { signal }));
      this.#position = { revision, nextAtMs: isOpen ? seen.nextAtMs : this.#nextAtMsWhileClosed(seen, condition) };
      if (this.#receipts.length > 0) {
        const ready = isOpen ? seen.ready.slice(0, this.#wanted) : [];
        if (await this.#claimAndAcknowledge(seen, ready)) return;
        await this.#acknowledgeApart();
        continue;
      }
      if (!isOpen) return;

      const isScanOutdated = await this.#claimInOrder(seen);
      const mayFindMore = isScanOutdated || seen.isPartial;
      if (this.#wanted === 0 || !mayFindMore) return;
      // If many others keep adding messages in front, it is better to return than to continue forever.
      if (scans - this.#promotions >= SCANS_MAX) {
        this.#position = { revision, nextAtMs: context.host.clockMs() };
        return;
      }
      isWide = true;
    }
  }

  /** Due messages are made visible once, and again only as long as that leaves nothing to claim. */
  #shouldPromote({ ready, nextAtMs }: Seen): boolean {
    const mayRepeat = this.#isMoreDue && ready.length === 0 && this.#promotions < PROMOTIONS_MAX;
    if (this.#promotions > 0 && !mayRepeat) return false;
    return nextAtMs !== null && nextAtMs < this.#context.host.clockMs() + 1;
  }

  /** Makes due messages visible. The acknowledgements go first, because their messages may be among them. */
  async #promote(): Promise<void> {
    await this.#acknowledgeApart();
    if (this.#wanted > 0) this.#isMoreDue = (await promote(this.#context, this.#name, { signal: this.#options.signal })).isMore;
    this.#promotions++;
  }

  /** When to take again from a queue whose condition does not hold. */
  #nextAtMsWhileClosed({ nextAtMs }: Seen, condition: KeyValue): number | null {
    const mustPoll = this.#options.watchesCondition !== true && watchedBy(gateIn(condition.value)) !== undefined;
    return mustPoll ? Math.min(nextAtMs ?? Infinity, this.#context.host.clockMs() + CONDITION_CHECK_MS) : nextAtMs;
  }

  /** @returns false if nothing was changed, because that is not possible with one transaction */
  async #claimAndAcknowledge(seen: Seen, ready: readonly Ready[]): Promise<boolean> {
    if (ready.length > claimsMax(this.#context.store.opsMax, this.#receipts.length)) return false;
    try {
      return (await this.#claim(seen, ready)) === "claimed";
    } catch (error) {
      if (isTransient(error) || isUnknown(error)) throw error;
      return false; // the acknowledgements alone may be accepted, for example by a full store
    }
  }

  /** Acknowledges messages without a claim, and rejects the requests for which that fails. */
  async #acknowledgeApart(): Promise<void> {
    if (this.#receipts.length === 0) return;
    this.#receipts = [];
    const { store, host } = this.#context;
    const acknowledge = (taker: Taker): Promise<unknown> =>
      acknowledgeAll({ store, host }, this.#name, taker.request.acknowledge, this.#options).catch((error: unknown) => taker.reject(error));
    await Promise.all(this.#takers.filter(({ wanted, request }) => wanted > 0 && request.acknowledge.length > 0).map(acknowledge));
  }

  /** Claims the first messages, or the next ones if other clients are faster. @returns whether the queue has to be read again */
  async #claimInOrder(seen: Seen): Promise<boolean> {
    const portion = claimsMax(this.#context.store.opsMax);
    const before = this.#wanted;
    for (let at = 0; at < seen.ready.length && this.#wanted > 0;) {
      const next = seen.ready.slice(at, at + Math.min(this.#wanted, portion));
      at += next.length;
      if ((await this.#claimAll(seen, next)) || (this.#wanted === before && at >= LOST_MAX)) return true;
    }
    return false;
  }

  /**
   * Claims messages with one write, or with several smaller ones if they are large, or other clients take some of them at the same time.
   * @returns whether another message goes first, so that the queue has to be read again
   */
  async #claimAll(seen: Seen, candidates: readonly Ready[]): Promise<boolean> {
    const ready = candidates.slice(0, this.#wanted);
    if (ready.length === 0) return false;
    let outcome: ClaimOutcome;
    try {
      outcome = await this.#claim(seen, ready);
    } catch (error) {
      // An operator may have lowered the limit, and a full store lets each transaction add only a few bytes.
      if (ready.length === 1 || !(isReason(error, "tooManyOps") || isReason(error, "noSpace"))) throw error;
      outcome = "tooLarge";
    }
    if (this.#needsPause) return true;
    if (outcome === "claimed" || ready.length === 1) return outcome === "overtaken";
    if (outcome === "tooLarge") await Promise.all(this.#takers.map((taker) => taker.allowSeveralWrites()));
    const half = Math.ceil(ready.length / 2);
    return (await this.#claimAll(seen, ready.slice(0, half))) || this.#claimAll(seen, ready.slice(half));
  }

  /** Sends one claim. @param ready at most as many as are wanted */
  async #claim(seen: Seen, ready: readonly Ready[]): Promise<ClaimOutcome> {
    const context = this.#context;
    const receipts = this.#receipts;
    const { pop, signal, pauseOthers } = this.#options;
    const areAllThere = await readBodies(context, ready, seen.revision, { signal });
    if (!areAllThere) return "gone";
    if (!pop && areTooLargeToMove(ready)) return "tooLarge";
    const conditionRevision = seen.condition === null ? 0 : await openRevision(context, seen.condition);
    const hasExpiredReceipt = receipts.some(({ key }) => isOver(key, timestampMs(context.host)));
    if (hasExpiredReceipt) return "gone";

    const shares = this.#sharesOf(ready);
    const recorded = shares.filter(({ taker }) => taker.needsRecord);
    const beside = this.#operationsBeside(recorded);
    if (beside === undefined) return "tooLarge";
    const handovers = shares.flatMap((share) => share.handovers);
    const request = claimTxn(this.#name, { handovers, receipts, seen, conditionRevision, beside });

    let result: TxnResult & AsOf;
    try {
      // A claim whose response was lost must not be retried: the retry would not recognize its own claim.
      result = await context.store.txn(request, { signal });
    } catch (error) {
      if (!isReason(error, "requestRepeated")) throw error;
      // The API replays those that were carried out before, and sends the others again.
      for (const { taker } of recorded) taker.reject(error);
      return "overtaken";
    }
    if (result.succeeded) {
      this.#deliver(shares, result.revision);
      return "claimed";
    }
    if (pauseOthers !== undefined) this.#hasLost = true;
    const isFirstUnchanged = foundAt(result, 0)[0]?.modRevision === ready[0]?.kv.modRevision;
    return isFirstUnchanged ? "overtaken" : "gone";
  }

  /** What a claim writes besides its messages and acknowledgements. @returns undefined if the record of a request would be too large */
  #operationsBeside(recorded: readonly Share[]): Operation[] | undefined {
    const records = recorded.map(({ taker, handovers }) => taker.record(handovers, this.#position));
    if (!records.every((record) => record !== undefined)) return undefined;
    const operations = records.length === 0 ? [] : [extrasOp({ records })];
    if (this.#receipts.length > 0) operations.push(...(this.#options.beside ?? []));
    return operations;
  }

  /** Gives the messages of a committed claim to their requests. A recorded request ends with that, since its record is its reply. */
  #deliver(shares: readonly Share[], revision: number): void {
    for (const { taker, handovers } of shares) {
      for (const { claimed, flight } of handovers) taker.messages.push(messageOf(claimed, flight, revision));
      if (taker.needsRecord) taker.resolve(this.#position);
    }
  }

  /** Distributes messages. @returns the requests that a claim of them carries out, at least in part */
  #sharesOf(ready: readonly Ready[]): Share[] {
    const { visibilityMs, pop } = this.#options;
    const deadline = timeDigits(timestampMs(this.#context.host) + visibilityMs);
    let at = 0;
    return this.#takers.flatMap((taker) => {
      const { consumer, acknowledge, waits = false } = taker.request;
      const handovers = ready.slice(at, (at += taker.wanted)).map((one): Handover => {
        return { ready: one, claimed: claimedOf(one), flight: pop ? null : flightKeyOf(this.#name, one, deadline), consumer };
      });
      const onlyAcknowledges = this.#receipts.length > 0 && acknowledge.length > 0 && taker.wanted > 0 && !waits;
      return handovers.length > 0 || onlyAcknowledges ? [{ taker, handovers }] : [];
    });
  }
}

/** Whether the bodies of several messages exceed what one transaction may move. A single message always fits. */
function areTooLargeToMove(ready: readonly Ready[]): boolean {
  return ready.length > 1 && ready.reduce((sum, { body }) => sum + body!.length, 0) > MOVED_BYTES_MAX;
}

/** Returns the revision of a condition, which this take may have just opened itself; -1 if it is closed. */
async function openRevision(context: RecipeContext, condition: KeyValue): Promise<number> {
  const { kvs } = await readKeys(context, readOf(oneKey(condition.key)));
  return gateIn(kvs[0]?.value ?? condition.value).open ? (kvs[0]?.modRevision ?? 0) : -1;
}

/**
 * Resolves when another take may succeed: a message has become visible or due, or the queue's condition has changed.
 * @param taken result of the last take
 * @throws the signal's reason
 */
export async function waitForMessages(
  context: RecipeContext,
  name: string,
  { revision, nextAtMs }: TakenMessages,
  signal: AbortSignal,
): Promise<void> {
  const { host, store } = context;
  const prefix = queueKey(name, "");
  // No timestamp at that time of day is later.
  const nextTimestamp = nextAtMs === null ? null : nextAtMs + aheadMs(host);
  const expected: Expected = {
    ...keysUnder(prefix),
    isEnd: (events) => events.some(({ type, kv }) => wakesConsumer(type, kv.key.slice(prefix.length), nextTimestamp)),
  };
  const dueInMs = nextAtMs === null ? undefined : Math.max(1, nextAtMs - host.clockMs());
  const scope = openScope(host, [signal], dueInMs);
  try {
    await untilEvent(store, [expected], revision, scope.signal);
  } catch (error) {
    if (!scope.timedOut()) throw error;
  } finally {
    scope.close();
  }
}

/** Whether a message has become visible or will at a time not yet known, a group is free, or a condition has changed. */
export function wakesConsumer(type: "put" | "delete", rest: string, nextAtMs: number | null): boolean {
  // A client that lost the race for a message has to know when it may return.
  if (type === "put" && rest.startsWith(STATE.inFlight)) return parseTime(rest) < (nextAtMs ?? Infinity);
  if (rest === PART.condition) return true;
  return type === "put"
    ? [STATE.visible, STATE.delayed, PART.names].some((prefix) => rest.startsWith(prefix))
    : rest.startsWith(PART.groups);
}
