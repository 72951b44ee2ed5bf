/**
 * Lets concurrent requests that update one key share a transaction. A member sends one transaction per key at a time, so that its
 * requests do not fail each other's comparisons, and those that arrive in the meantime are sent together. That member is normally the leader
 * (framework/at-leader.ts), but correctness rests on the comparisons alone.
 */
import { type Bytes, EMPTY } from "../../../bytes/bytes.ts";
import { isReason } from "../../../errors.ts";
import { type Batched, type Client, type Fits, KeyedBatcher, type SendBatch } from "../../../flow/keyed-batcher.ts";
import type { RecipeContext } from "../../../recipes/client-port.ts";
import { extrasOp } from "../../../recipes/requests.ts";
import type { Operation } from "../../../store/command.ts";
import { GuardedStore } from "../framework/guarded-store.ts";
import type { Call } from "../framework/operation.ts";
import { withClusterPermit } from "../../../recipes/permits.ts";

/** Who may share a write. */
export interface Sharing {
  /** Only requests with the same value share a write. */
  readonly permissions?: string;
  /** Whether the request must be sent by itself. */
  readonly isAlone?: boolean;
}

/** A request that waits for its write. */
export interface SharedWrite<Terms = unknown> {
  /** A batch is written with the context of its first request, which determines the author. */
  readonly context: RecipeContext;
  readonly terms: Terms & Sharing;
}

/** How the requests of one key are written. */
export interface BatchWriter<Item, Result> {
  /** Whether a request can be written together with the first one of a batch. If it cannot with itself, it is sent alone. */
  readonly canJoin: (item: Item, first: Item) => boolean;
  /** Writes a batch, which is not empty, with its `recordsOf`, and settles its requests. If it throws, the unsettled ones are rejected. */
  readonly write: (batch: readonly Batched<Item, Result>[]) => Promise<void>;
}

/** Keeps the records of one log entry to about a hundred kilobytes. */
const BATCH_REQUESTS_MAX = 500;

export class SharedWrites<Item extends SharedWrite, Result> {
  readonly #batcher = new KeyedBatcher<Item, Result>();

  /** Writes a request, unless its client disconnects while it is queued. @param writer used until the key is idle again */
  submit(key: string, item: Item, writer: BatchWriter<Item, Result>, client?: Client): Promise<Result> {
    const { host } = item.context;
    const send: SendBatch<Item, Result> = async (take) => {
      await withClusterPermit(host, `write ${key}`, async () => {
        const batch = take(fitting(writer.canJoin));
        if (batch.length > 0) await writeBatch(batch, writer);
      });
    };
    return this.#batcher.submit(key, item, send, client);
  }
}

/** Selects the requests of one batch. */
export function fitting<Item extends SharedWrite>(canJoin: (item: Item, first: Item) => boolean): Fits<Item> {
  const sessions = new Set<Bytes>();
  let count = 0;
  return (item, first) => {
    const { isAlone, permissions } = item.terms;
    if (++count > BATCH_REQUESTS_MAX) return false;
    // Requests of several callers arrive interleaved. Ending the batch here would send each of them alone.
    if (permissions !== first.terms.permissions) return "skip";
    if (isAlone === true || !canJoin(item, first)) return false;
    // The store refuses a transaction with two deliveries of one request.
    const session = item.context.recorder?.record(EMPTY).session.client as Bytes | undefined;
    if (session === undefined) return true;
    if (sessions.has(session)) return false;
    sessions.add(session);
    return true;
  };
}

async function writeBatch<Item extends SharedWrite, Result>(
  batch: readonly Batched<Item, Result>[],
  { write }: BatchWriter<Item, Result>,
): Promise<void> {
  try {
    await write(batch);
  } catch (error) {
    if (!isReason(error, "requestRepeated")) throw error;
    // The dispatcher replays or reruns the requests that have a recorder. The others must not see this error.
    const unrecorded = batch.filter(({ item }) => item.context.recorder === undefined);
    for (const { item, reject } of batch) if (item.context.recorder !== undefined) reject(error);
    if (unrecorded.length > 0) await write(unrecorded);
  }
}

/**
 * What to append to the write of a batch, so that each request is recorded with it.
 * @param noteOf the note of the request at a position; undefined to leave it unrecorded
 */
export function recordsOf(batch: readonly { readonly item: SharedWrite }[], noteOf: (at: number) => Bytes | undefined): Operation[] {
  const records = batch.flatMap(({ item: { context } }, at) => {
    const note = context.recorder && noteOf(at);
    return note === undefined ? [] : [context.recorder!.record(note)];
  });
  return records.length === 0 ? [] : [extrasOp({ records })];
}

/** Requests share a write if they have the same user and token, and no guard. */
export function sharingOf({ permissionsKey, store }: Call): Sharing {
  return { permissions: permissionsKey, isAlone: store instanceof GuardedStore };
}
