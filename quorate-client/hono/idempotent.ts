/**
 * Runs a request with an `Idempotency-Key` once, and answers its repetitions with the response that was kept.
 *
 * Before the work begins, the request claims its key in the store. The claim becomes the response when the work is done. If an instance dies
 * in between, nobody knows how far it got: the claim stays, and a repetition is refused instead of doing the work twice.
 */
import type { Context, MiddlewareHandler } from "hono";
import type { Client, Duration, Txn, TxnDone } from "../../client/client.ts";
import { encodeBase64 } from "../../core/bytes/base64.ts";
import { type Bytes, EMPTY, fromUint8Array, toUint8Array } from "../../core/bytes/bytes.ts";
import { milliseconds } from "../../core/recipes/durations.ts";
import { repeat } from "../../core/recipes/repeat.ts";
import { unlessAborted } from "../../core/recipes/scope.ts";
import { type SharedLease, sharedLeaseFor, withSharedLease } from "../../core/recipes/shared-lease.ts";
import { whenAborted } from "../../core/recipes/when-aborted.ts";
import { digest } from "../digest.ts";
import { type ClientOf, type ReachOptions, WHOLE_BODY_MS, atMost, clientFor, patienceMs, reach, refusal } from "./reach.ts";

export interface IdempotentOptions extends ReachOptions {
  /** How long responses are kept at least. Default 1 day. */
  readonly keep?: Duration | undefined;
  /** Whether requests without an `Idempotency-Key` are refused with the status 400. Default: they run as if there were no middleware. */
  readonly required?: boolean | undefined;
  /**
   * Whose key it is, such as the ID of a user: nobody else gets the response. Default: the `Authorization` header. Set it if your users are
   * recognised by something else, such as a cookie.
   */
  readonly owner?: ((c: Context) => string) | undefined;
  /**
   * Whether to keep a response. Otherwise the next request with the key runs again. Default: all are kept, also errors, except those with a
   * `Retry-After`, which ask to try again.
   */
  readonly keeps?: ((response: Response) => boolean) | undefined;
  /** Prefix of the keys in the store. Default: `idempotent/`. */
  readonly prefix?: string | undefined;
}

/** What is stored under a key: a claim at first, and then also the response. */
interface Kept {
  /** Differs for each claim. */
  readonly by: string;
  /** Digest of the request. */
  readonly request: string;
  readonly response?: {
    readonly status: number;
    readonly headers: readonly (readonly [string, string])[];
    /** In base64; null if it was too large. */
    readonly body: string | null;
  };
}

/** With the third that base64 adds, this fits into a request to the store. */
const BODY_BYTES_MAX = 1_000_000;
/** How long a stream may go on after its client has left. */
const WITHOUT_CLIENT_MS = 30_000;
/** How long to try to withdraw a claim that the request did not use. */
const WITHDRAW_MS = 60_000;

/** Creates middleware that runs each request with an `Idempotency-Key` once. */
export function idempotent(client: ClientOf, options: IdempotentOptions = {}): MiddlewareHandler {
  const { keep = "1d", required = false, owner = authorization, keeps = isFinal, prefix = "idempotent/" } = options;
  const lease = sharedLeaseFor(milliseconds(keep, "keep"));
  return async (c, next) => {
    const idempotencyKey = c.req.header("idempotency-key");
    if (!idempotencyKey) {
      if (required) throw refusal(400, "this request needs the header Idempotency-Key");
      return next();
    }
    const q = clientFor(client, c);
    const { pathname, search } = new URL(c.req.url);
    const request = await digest([c.req.method, pathname + search], await bodyOf(c));
    const record = new KeptRecord(q, prefix + (await digest([owner(c), idempotencyKey])), lease, request);
    let first: Kept | undefined;
    try {
      first = await reach(q, options, (signal) => record.claim(signal));
    } finally {
      // The claim may have arrived nevertheless, and would keep the user from trying again.
      if (first === undefined) q.host.background(record.withdraw(q.host.monotonicMs() + WITHDRAW_MS));
    }
    if (first === undefined) return next();
    if (!record.isOwn(first)) return replay(first, request);
    await next();
    if (!keeps(c.res)) return void (await atMost(q, patienceMs(options), record.withdraw()));
    const response = c.res.clone();
    const body = keptOf(q, response, c.req.raw.signal);
    // The work is done, and its response must arrive, whatever becomes of this.
    const kept = body.then((whole) => record.keep(response, whole)).catch(() => {});
    if (await atMost(q, WHOLE_BODY_MS, body)) await atMost(q, patienceMs(options), kept);
    else q.host.background(kept);
  };
}

/**
 * Reads the copy of a response, so that a client that has left can get it with a repetition. Its handler learns of the leaving only after that.
 * @returns null if it is too large @throws if it fails, or goes on for long without its client
 */
async function keptOf({ host }: Client, { body }: Response, left: AbortSignal): Promise<Bytes | null> {
  if (body === null) return EMPTY;
  const reader = body.getReader();
  const over = new AbortController();
  const giveUp = (): void => over.abort();
  const unlink = whenAborted(left, () => void host.sleep(WITHOUT_CLIENT_MS, over.signal).then(giveUp, () => {}));
  try {
    for (let text = ""; text.length <= BODY_BYTES_MAX;) {
      const { done, value } = await unlessAborted(reader.read(), over.signal);
      if (done) return text as Bytes;
      text += fromUint8Array(value.subarray(0, BODY_BYTES_MAX + 1));
    }
    return null;
  } finally {
    unlink();
    giveUp();
    reader.cancel().catch(() => {}); // settles only when the client's copy has ended too
  }
}

/** The body of a request, which the handler can still read. A form lacks its boundary, because clients choose a new one each time. */
async function bodyOf({ req }: Context): Promise<Uint8Array<ArrayBuffer>> {
  const body = new Uint8Array(await (req.raw.bodyUsed ? req : req.raw.clone()).arrayBuffer());
  // Of any form that it has read, Hono makes one with a boundary.
  if (!/^multipart\//i.test(req.header("content-type") ?? "") && req.bodyCache.formData === undefined) return body;
  const text = fromUint8Array(body);
  return toUint8Array(text.replaceAll(/^--[^\r]+/.exec(text)?.[0] ?? "", "") as Bytes);
}

/** What is stored for a request, from its first claim on. */
class KeptRecord {
  readonly #q: Client;
  readonly #key: string;
  readonly #lease: SharedLease;
  readonly #claim: Kept;

  constructor(q: Client, key: string, lease: SharedLease, request: string) {
    this.#q = q;
    this.#key = key;
    this.#lease = lease;
    this.#claim = { by: [...q.host.randomBytes(12)].join("."), request };
  }

  /** Claims the key for this request. @returns who has it: this request, or the first one */
  async claim(signal: AbortSignal): Promise<Kept> {
    const put = (txn: Txn, lease: string): Txn => txn.ifAbsent(this.#key).put(this.#key, JSON.stringify(this.#claim), { lease });
    const { succeeded, steps } = await this.#commit(put, signal);
    const [seen] = steps;
    return succeeded || seen?.did !== "get" ? this.#claim : (JSON.parse(seen.found[0]!.text) as Kept);
  }

  /** Also true if the answer to the claim was lost, and a repetition has found it. */
  isOwn({ by }: Kept): boolean {
    return by === this.#claim.by;
  }

  /** Keeps the response in place of the claim. If that fails, the claim stays, and a repetition is told that the outcome is unknown. */
  async keep({ status, headers }: Response, body: Bytes | null): Promise<void> {
    const text = body === null ? null : encodeBase64(body);
    const value = JSON.stringify({ ...this.#claim, response: { status, headers: [...headers], body: text } } satisfies Kept);
    const put = (txn: Txn, lease: string): Txn => this.#ifClaimed(txn).put(this.#key, value, { lease });
    await this.#commit(put);
  }

  /** Lets the next request with the key run. @param until when to give up, on the monotonic clock */
  async withdraw(until?: number): Promise<void> {
    const remove = () => this.#ifClaimed(this.#q.txn()).delete(this.#key).commit();
    await repeat(this.#q, remove, { until }).catch(() => {}); // it ends with its lease
  }

  #ifClaimed(txn: Txn): Txn {
    return txn.ifValue(this.#key, JSON.stringify(this.#claim));
  }

  /** Each change has a condition that makes it safe to repeat. */
  #commit(fill: (txn: Txn, lease: string) => Txn, signal?: AbortSignal): Promise<TxnDone> {
    const q = this.#q;
    const commit = (lease: string) =>
      fill(q.txn(), lease)
        .else((branch) => branch.get(this.#key))
        .commit({ signal });
    return repeat(q, () => withSharedLease(q, this.#lease, commit, { signal }), { signal });
  }
}

/** Answers a repetition. @throws HTTPException if there is no response for it */
function replay({ request, response }: Kept, repeated: string): Response {
  if (request !== repeated) throw refusal(422, "this Idempotency-Key was used for a different request");
  if (response === undefined) {
    throw refusal(409, "the first request with this Idempotency-Key is still in progress, or has ended without a known outcome");
  }
  const { status, headers, body } = response;
  if (body === null) throw refusal(410, "this request was carried out, but its response was too large to be kept");
  const bytes = body === "" ? null : toUint8Array(atob(body) as Bytes); // some statuses allow no body, not even an empty one
  const reply = new Response(bytes, { status, headers: headers.map(([name, value]): [string, string] => [name, value]) });
  reply.headers.set("idempotent-replayed", "true");
  return reply;
}

function isFinal({ headers }: Response): boolean {
  return !headers.has("retry-after");
}

function authorization(c: Context): string {
  return c.req.header("authorization") ?? "";
}
