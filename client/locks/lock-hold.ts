/**
 * A held lock, and transactions that can release it.
 *
 * The release is a deletion of the lock's key in the transaction, so it is atomic with the commit on every store. `?release` only adds the
 * revocation of the lease, which otherwise takes another request.
 */
import { QuorateError, errSessionLost, errStaleHolder, isReason } from "../../core/errors.ts";
import { overlay } from "../../core/overlay.ts";
import type { AsOf, RecipeContext } from "../../core/recipes/client-port.ts";
import type { Queueing } from "../../core/recipes/queueing.ts";
import { createdAt, deleteOp, oneKey, txnOf } from "../../core/recipes/requests.ts";
import { isUnknown } from "../../core/recipes/retry.ts";
import { Hold, type ReleasingResult } from "../../core/recipes/session/hold.ts";
import type { Compare, TxnRequest, TxnResult } from "../../core/store/command.ts";
import { Txn, type TxnDone } from "../keys/txn.ts";
import { type TxnMessage, txnJson, txnResultOf } from "../wire/v1-messages.ts";
import type { ClientStore, TxnOptions } from "../wire/wire.ts";
import { operationStore } from "../operations/operation.ts";
import { parseResponse, pathWith } from "../wire/calls.ts";
import { alwaysRetried } from "../wire/request-id.ts";
import { refuseOptions, refuseUnknown } from "../../core/recipes/unknown-options.ts";

/** Other clients may be waiting for the lock. */
const QUEUEING: Queueing = { lane: "release" };

const RELEASED = "the lock was already released";
const KEY_REUSED =
  "this idempotency key was already used, under an earlier hold of the lock or for a different request. " +
  "To apply an update once across holds, write a marker key in the transaction, and check it with the lock's read option";

/** An acquired lock, with the values that were read with it. */
export class LockHold<Values = unknown> extends Hold {
  readonly #values: Values;
  /** The commits in progress. */
  readonly #commits = new Set<Promise<TxnDone>>();

  /** @internal @param hold is replaced by this one */
  constructor(context: RecipeContext, hold: Hold, values: Values) {
    super(context, hold.entry);
    this.#values = values;
  }

  /** The entries of the option `read`, as of the grant or later. */
  get values(): Values {
    return this.#values;
  }

  /** Starts a transaction that takes effect only while the lock is held. @throws QuorateError `sessionLost` */
  txn(): LockTxn {
    refuseOptions("hold.txn", arguments[0]);
    if (this.isReleased) throw errSessionLost(RELEASED, { lease: this.lease });
    return new LockTxn(this.context, this, this.#commits).trackUnder(this);
  }

  /** Releases the lock as `Hold.release` does, after the commits of `txn()` that have begun. */
  override async release(): Promise<void> {
    refuseOptions("hold.release", arguments[0]);
    if (this.#commits.size > 0) await Promise.allSettled(this.#commits);
    await super.release();
  }
}

/** `Txn.commit` passes its options to the store. */
interface CommitOptions extends TxnOptions {
  readonly releases?: boolean;
}

/** A transaction under a lock. If the lock is lost, neither branch runs, and the commit fails with `staleHolder`. */
export class LockTxn extends Txn {
  readonly #guard: readonly Compare[];
  readonly #hold: Hold;
  readonly #commits: Set<Promise<TxnDone>>;

  /** @internal */
  constructor(context: RecipeContext, hold: Hold, commits: Set<Promise<TxnDone>>) {
    const txn = (request: TxnRequest, { releases, ...options }: CommitOptions = {}): Promise<TxnResult & AsOf> =>
      (releases ? sendAndRelease : sendGuarded)(context, hold, request, options);
    super(overlay<ClientStore>(context.store, { txn }), context.host);
    this.#guard = hold.guard(txnOf([], [])).compare;
    this.#hold = hold;
    this.#commits = commits;
  }

  /** The request, with the lock as one of its conditions. */
  override request(): TxnRequest {
    const request = super.request();
    return { ...request, compare: [...request.compare, ...this.#guard] };
  }

  /**
   * Sends the transaction. An `idempotencyKey` covers retries under this hold only; under a later hold, it fails with `keyReused`. To apply
   * an update once across holds, write a marker key in the transaction, and check it with the lock's `read` option.
   * @throws QuorateError as `Txn.commit` does; `staleHolder` also if the lock was released
   */
  override commit(options?: TxnOptions): Promise<TxnDone> {
    return super.commit(options);
  }

  /** @internal */
  protected override async commitWith(options: TxnOptions): Promise<TxnDone> {
    const commit = super.commitWith(options);
    this.#commits.add(commit);
    try {
      return await commit;
    } catch (error) {
      if (isReason(error, "staleHolder") && this.#hold.isReleased) throw withMessage(error, RELEASED);
      if (isReason(error, "keyReused") && !isUnknown(error)) throw withMessage(error, KEY_REUSED);
      throw error;
    } finally {
      this.#commits.delete(commit);
    }
  }

  /**
   * Sends the transaction, and releases the lock at the same revision. If a condition is not met, the lock stays held. After `reenter`,
   * this counts as one `release`. An `idempotencyKey` covers this hold only: see `commit`.
   * @throws QuorateError as `commit` does. If `isUnknown(error)` is true, either both have happened or neither has
   */
  commitAndRelease(options: TxnOptions = {}): Promise<TxnDone> {
    refuseUnknown("txn.commitAndRelease", options, ["idempotencyKey", "signal"]);
    const releasing: CommitOptions = { ...options, releases: true };
    return this.commitWith(releasing);
  }
}

function withMessage(error: QuorateError, message: string): QuorateError {
  return new QuorateError(error.code, error.reason, message, error.details, { cause: error });
}

function sendAndRelease(context: RecipeContext, hold: Hold, request: TxnRequest, options: TxnOptions): Promise<ReleasingResult> {
  options.signal?.throwIfAborted();
  return hold.releaseWith(async ({ deletesKey, endsLease }) => {
    if (!deletesKey) return sendGuarded(context, hold, request, options);
    const success = [...request.success, deleteOp(oneKey(hold.key))];
    const result = await sendGuarded(context, hold, { ...request, success }, options, endsLease);
    return result.succeeded ? { ...result, responses: result.responses.slice(0, -1) } : result;
  });
}

/** Sends a transaction with the guard around both of its branches. @throws QuorateError `staleHolder` */
async function sendGuarded(
  context: RecipeContext,
  hold: Hold,
  request: TxnRequest,
  options: TxnOptions,
  endsLease = false,
): Promise<ReleasingResult> {
  const store = operationStore(context);
  if (store === undefined) {
    const guarded = txnOf([createdAt(hold.key, hold.entry.created)], [{ op: "txn", ...request }]);
    const { succeeded, responses, revision } = await context.store.txn(guarded, { ...options, ...QUEUEING });
    if (!succeeded) throw errStaleHolder();
    return { ...(responses[0] as TxnResult), revision };
  }
  const headers = { ...alwaysRetried(context.host, options.idempotencyKey).headers, "quorate-guard": hold.guardHeader };
  const call = { method: "POST", headers, body: txnJson(request), repeatable: true, batchable: true, decode: parseResult };
  return store.call({ ...call, ...QUEUEING, path: pathWith("/v1/txn", { release: endsLease }) }, options.signal);
}

function parseResult(body: string): ReleasingResult {
  const done = parseResponse<TxnMessage & AsOf & { readonly released?: boolean }>(body, "revision");
  return { ...txnResultOf(done, done.revision), isLeaseHandled: done.released === true };
}
