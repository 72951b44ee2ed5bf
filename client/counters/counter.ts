/** Counters, to which a client adds with one request. See core/recipes/counters/counter.ts. */
import type { AsOf, OnceOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import { type Count, setCounterBy } from "../../core/recipes/counters/counter.ts";
import { checkCount } from "../../core/recipes/counters/limit.ts";
import { segmentOf } from "../../core/recipes/names.ts";
import { withRetries } from "../../core/recipes/retry.ts";
import { withJson } from "../../core/recipes/with-json.ts";
import { SharedRequests } from "../operations/shared-requests.ts";
import { runOperation, serverOf } from "../operations/operation.ts";
import { callOf } from "../wire/calls.ts";
import { putOnce } from "../operations/put-once.ts";
import { retriedIfRecognized } from "../wire/request-id.ts";
import { refuseOptions, refuseUnknown } from "../../core/recipes/unknown-options.ts";

/** Options of an addition to a counter. */
export interface AddOptions extends OnceOptions {
  /** Lower bound. An add that would go below it is rejected and changes nothing. */
  min?: bigint | undefined;
  /** Upper bound. An add that would go above it is rejected and changes nothing. */
  max?: bigint | undefined;
  /** Spreads the counter over this many keys, at most 256. The result is then the total of one shard only. A busy counter does not need it. */
  shards?: number | undefined;
}

/**
 * Adds to a counter and returns the total. After an error with an unknown outcome, calling it again can add twice, unless both calls have
 * the same `idempotencyKey`.
 * @throws QuorateError `conflict` if a bound would be crossed, or the stored value is not a number; `badField`
 */
export function addToCounter(context: RecipeContext, name: string, n: bigint, options: AddOptions = {}): Promise<Count> {
  refuseUnknown("counter.add", options, ["min", "max", "shards", "idempotencyKey", "signal"]);
  return sendAdd(context, name, n, options);
}

async function sendAdd(context: RecipeContext, name: string, n: bigint, options: AddOptions): Promise<Count> {
  const store = serverOf(context, "addToCounter");
  const { min, max, shards, idempotencyKey, signal } = options;
  const message = { add: `${n}`, min: min?.toString(), max: max?.toString(), shards };
  const call = callOf<{ value: number | string } & AsOf>("POST", `/v1/counters/${segmentOf(name)}`, "value", message, {
    ...retriedIfRecognized(context.host, idempotencyKey),
    batchable: true,
  });
  const { value, revision } = await store.call(call, signal);
  return withJson({ value: BigInt(value), revision });
}

/**
 * Sets a counter and removes its shards.
 * @param ifRevision only if it was last changed at this revision; 0: only if it does not exist
 * @throws QuorateError `conflict` if it has been changed
 */
export async function setCounter(context: RecipeContext, name: string, value: bigint, ifRevision?: number): Promise<Count> {
  refuseOptions("counter.set", ifRevision, arguments[4]);
  return runOperation("setCounter", [context, name, value, ifRevision], () => setCounterBy(putOnce, context, name, value, ifRevision));
}

/** Numbers that no other client gets. They increase for the client that reserves them; after a crash, some are skipped. */
export interface Block {
  /** First number of the block. */
  first: bigint;
  /** Last number of the block, inclusive. */
  last: bigint;
}

/**
 * Reserves `count` numbers of a sequence, which begins with 1. It ignores `shards`, because each shard would give out the same numbers.
 * @throws QuorateError as `addToCounter` does
 */
export async function reserve(context: RecipeContext, name: string, count: number, options: AddOptions = {}): Promise<Block> {
  refuseUnknown("reserve", options, ["min", "max", "idempotencyKey", "signal"]);
  const { min, max, idempotencyKey, signal } = options;
  const { value } = await addToCounter(context, name, BigInt(checkCount(count, "count")), { min, max, idempotencyKey, signal });
  return withJson({ first: value - BigInt(count) + 1n, last: value });
}

/** How long calls wait for the reservation of another call before one of them sends its own. */
const RESERVATION_OVERDUE_MS = 5_000;

/** Increasing numbers, reserved in blocks to save requests. */
export class Sequence {
  readonly #context: RecipeContext;
  readonly #name: string;
  readonly #block: number;
  #next = 1n;
  #last = 0n;
  readonly #reservations: SharedRequests<bigint | undefined>;

  /** Creates a sequence. `block` is how many numbers it reserves with each request, 100 by default. */
  constructor(context: RecipeContext, name: string, options: { readonly block?: number } = {}) {
    refuseUnknown("sequence", options, ["block"]);
    const { block = 100 } = options;
    this.#context = context;
    this.#name = name;
    this.#block = checkCount(block, "block");
    this.#reservations = new SharedRequests(context.host, RESERVATION_OVERDUE_MS);
  }

  /** Returns the next number. Numbers that a failed call may have reserved are skipped. @throws QuorateError as `addToCounter` does */
  async next(): Promise<bigint> {
    refuseOptions("sequence.next", arguments[0]);
    const number = await this.#reservations.run(this.#name, {
      tryLocally: (awaited) => {
        if (this.#next <= this.#last) return this.#next++;
        if (awaited?.status === "rejected") throw awaited.reason as Error;
        return undefined;
      },
      send: () => this.#reserve(),
    });
    return number ?? this.next();
  }

  /** Reserves a block and takes its first number. Returns undefined if a higher block has arrived first, because numbers must increase. */
  async #reserve(): Promise<bigint | undefined> {
    const lastBefore = this.#last;
    const { first, last } = await withRetries(this.#context, () => reserve(this.#context, this.#name, this.#block));
    if (this.#last !== lastBefore && first <= this.#last) return undefined;
    if (first <= lastBefore) {
      // A restore looks the same as a reset, after which programs expect the numbers to start again.
      const change = `the sequence ${JSON.stringify(this.#name)} has gone back to ${first} after reaching ${lastBefore}`;
      this.#context.host.log?.("warn", `${change}, so numbers can repeat: its counter was lowered, deleted or restored from a backup`);
    }
    this.#next = first + 1n;
    this.#last = last;
    return first;
  }
}
