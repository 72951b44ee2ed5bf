/**
 * The record of one idempotency key in the store: absent, then a claim while the handler runs, then the response.
 *
 * A claim is renewed by writing it again, so it expires if its instance dies. See record-leases.ts for how. Every write is conditional, and
 * so safe to repeat.
 */
import type { Client } from "../tiny.ts";
import { currentCaller } from "../cached/caller.ts";
import { encodeKey } from "../keys/key-names.ts";
import { type Lifetimes, RENEWALS_PER_TTL, RecordLeases } from "./record-leases.ts";
import type { Bytes } from "../../core/bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../../core/bytes/utf8.ts";
import { isReason } from "../../core/errors.ts";
import { createdAt, foundAt, isAt, oneKey, rangeOp, txnOf } from "../../core/recipes/requests.ts";
import { isTransient, jittered, withRetries } from "../../core/recipes/retry.ts";
import { abortQuietly } from "../../core/recipes/when-aborted.ts";
import type { Operation } from "../../core/store/command.ts";

/** The properties in which a retry must match the first request. */
export interface Fingerprint {
  /** Digest of the method, path, query and body. */
  readonly request: string;
  /** The host name of the request. Absent if it was sent to an address, and in records from before 0.11. */
  readonly host?: string | undefined;
}

export interface StoredResponse {
  readonly status: number;
  readonly headers: readonly (readonly [string, string])[];
  /** In base64; null if it was too large or incomplete. */
  readonly body: string | null;
}

/** The value of a record, in JSON. It is a stored format. */
export interface Stored extends Fingerprint {
  /** Differs for each claim. */
  readonly by: string;
  readonly response?: StoredResponse;
}

const RETRY_MS = 500;
/** About five minutes or more. Attempts are counted instead of time, so that a function that was frozen still tries when it resumes. */
const SAVE_ATTEMPTS_MAX = 600;

/** Responses that the store has not accepted yet, by caller and key. They belong to a client, because clients may use different stores. */
const unsavedByClient = new WeakMap<Client, Map<string, Stored>>();

/** One request's access to the record of its key. */
export class IdempotencyRecord {
  readonly #q: Client;
  readonly #key: string;
  /** Its key among the unsaved responses. */
  readonly #unsavedKey: string;
  readonly #leases: RecordLeases;
  /** How long the claim must outlast its instance. */
  readonly #claimMs: number;
  readonly #claim: Stored;
  readonly #renewing = new AbortController();

  constructor(q: Client, key: string, lifetimes: Lifetimes, fingerprint: Fingerprint) {
    this.#q = q;
    this.#key = key;
    this.#leases = new RecordLeases(q, encodeKey(key), lifetimes);
    this.#claimMs = lifetimes.claim.keepMs;
    this.#claim = { by: [...q.host.randomBytes(12)].join("."), ...fingerprint };
    // An unknown caller may be another with each request, so it finds nothing.
    this.#unsavedKey = JSON.stringify([currentCaller(q.store) ?? this.#claim.by, key]);
  }

  /** Claims the key unless it has a record. @returns the record: this request's claim, or that of an earlier request */
  async claim(signal: AbortSignal): Promise<Stored> {
    const unsaved = unsavedByClient.get(this.#q)?.get(this.#unsavedKey);
    if (unsaved !== undefined) return unsaved;
    try {
      return (await withRetries(this.#q, () => this.#putIf("absent", this.#claim, signal), { signal }))!;
    } catch (error) {
      // A full store refuses the transaction even if it would only have read the record.
      const found = isReason(error, "noSpace") ? await this.#q.kv.get(this.#key, { signal }) : null;
      if (found === null) throw error;
      return JSON.parse(found.value) as Stored;
    }
  }

  /** Whether this request wrote the record, even if the response was lost and a retry has found it. */
  isOwn({ by }: Stored): boolean {
    return by === this.#claim.by;
  }

  /** Renews the claim until it is saved, released or abandoned. Never rejects. */
  async keepAlive(): Promise<void> {
    const { host, store } = this.#q;
    const { signal } = this.#renewing;
    const intervalMs = this.#claimMs / RENEWALS_PER_TTL;
    for (let delayMs = intervalMs; !signal.aborted;) {
      try {
        await host.sleep(delayMs, signal);
        await this.#replaceClaim(this.#claim, signal);
        delayMs = intervalMs;
      } catch (error) {
        delayMs = isTransient(error) ? jittered(host, RETRY_MS) : intervalMs;
        // A full store refuses writes, but renews leases.
        const { claimLease } = this.#leases;
        if (isReason(error, "noSpace") && claimLease) await store.keepAlive(claimLease, { signal }).catch(() => {});
      }
    }
  }

  /** Replaces the claim with the response, and retries during an outage. Meanwhile `claim` finds it in memory. Never rejects. */
  async save(response: StoredResponse): Promise<void> {
    const { host } = this.#q;
    const unsaved = unsavedByClient.get(this.#q) ?? new Map<string, Stored>();
    unsavedByClient.set(this.#q, unsaved.set(this.#unsavedKey, { ...this.#claim, response }));
    for (let attempt = 0; attempt < SAVE_ATTEMPTS_MAX; attempt++) {
      try {
        await this.#saveOnce(response);
        break;
      } catch {
        await host.sleep(jittered(host, RETRY_MS));
      }
    }
    unsaved.delete(this.#unsavedKey);
    this.abandon();
  }

  /** Deletes the claim, so that the next request with the key runs. Never rejects: otherwise the claim expires. */
  async release(): Promise<void> {
    this.abandon();
    const q = this.#q;
    const remove = () => q.txn().ifValue(this.#key, JSON.stringify(this.#claim)).delete(this.#key).commit();
    await withRetries(q, remove, { until: q.host.monotonicMs() + this.#claimMs }).catch(() => {});
  }

  /** Stops renewing the claim, which then expires. */
  abandon(): void {
    abortQuietly(this.#renewing);
  }

  async #saveOnce(response: StoredResponse): Promise<void> {
    try {
      await this.#replaceClaim({ ...this.#claim, response });
    } catch (error) {
      if (isTransient(error)) throw error;
      // The store may accept only smaller values. Recording that the work was done is enough to prevent a second run.
      await this.#replaceClaim({ ...this.#claim, response: { status: response.status, headers: [], body: null } });
    }
  }

  /** Also writes if the claim has expired, unless another request has claimed the key since. */
  async #replaceClaim(value: Stored, signal?: AbortSignal): Promise<void> {
    if ((await this.#putIf("claimed", value, signal)) === undefined) await this.#putIf("absent", value, signal);
  }

  /** @returns the record afterwards; undefined if there is none */
  async #putIf(state: "absent" | "claimed", value: Stored, signal?: AbortSignal): Promise<Stored | undefined> {
    const key = encodeKey(this.#key);
    const condition = state === "absent" ? createdAt(key, 0) : isAt("value", oneKey(key), encode(this.#claim));
    const commit = (writes: readonly Operation[]) => this.#q.store.txn(txnOf([condition], writes, [rangeOp(oneKey(key))]), { signal });
    const leases = this.#leases;
    const result = await (value.response ? leases.putResponse(encode(value), commit) : leases.putClaim(encode(value), commit, signal));
    if (result.succeeded) return value;
    const [found] = foundAt(result, 0);
    const stored = found && (JSON.parse(utf8Decode(found.value)) as Stored);
    // A retry has found the claim of an attempt whose response was lost.
    if (stored && this.isOwn(stored)) leases.claimLease = found.lease;
    return stored;
  }
}

const encode = (value: Stored): Bytes => utf8Encode(JSON.stringify(value));
