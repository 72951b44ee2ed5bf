/**
 * A registry entry that renews itself. If its session is lost, for example in a network outage, it continues on the same lease if the store
 * still has that, and otherwise on a new one. Unlike with a lock, this is safe: the ID stays the same, and only its owner can have it. If
 * another client takes over the ID, as registry.ts describes, the earlier registration is lost.
 *
 * | State      | Begins                               | Signals that fire | Writes                                           |
 * | ---------- | ------------------------------------ | ----------------- | ------------------------------------------------ |
 * | registered | when `open` has written the entry    |                   | updates, and the entry again if it is gone       |
 * | lost       | when another client has taken the ID | `lost`, `ended`   | none in the background                           |
 * | leaving    | with `leave` or `undo`, from either  | `ended`           | those in progress for a moment; then the removal |
 */
import { type QuorateError, errBadField, errSessionLost, isReason } from "../../core/errors.ts";
import { REFUSED_MS, keepTrying } from "../../core/recipes/background-work.ts";
import { CLEAN_UP, cleanUp, removeEventually } from "../../core/recipes/clean-up.ts";
import type { CallOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import { type Duration, holdTtlSeconds } from "../../core/recipes/durations.ts";
import { whyNotAField } from "../../core/recipes/registry/option-names.ts";
import type { RegisterOptions, Registered } from "../../core/recipes/registry/registration.ts";
import { isTransient, isUnknown, withRetries, withUnknownOutcome } from "../../core/recipes/retry.ts";
import { oneKey } from "../../core/recipes/requests.ts";
import { randomSecret } from "../../core/recipes/registry/entry-secrets.ts";
import { type Value, registryKey } from "../../core/recipes/registry/registry.ts";
import { openScope, unlessAborted, within } from "../../core/recipes/scope.ts";
import { Session, finished, randomLease } from "../../core/recipes/session/session.ts";
import { undoUnrenewed } from "../../core/recipes/session/undo.ts";
import { type Expected, untilEvent } from "../../core/recipes/until-event.ts";
import type { LeaseId } from "../../core/store/command.ts";
import { operationStore } from "../operations/operation.ts";
import { type Target, UnansweredWrites, deleteEntry, mayTakeEffect, putEntry } from "./registration-requests.ts";

/** How long a program that stops waits for the store. */
const STOP_MS = 2_000;
/** Fraction of the TTL after which the entry is watched: about the first renewal. Short-lived programs need no watch. */
const WATCH_AFTER_FRACTION = 0.3;

/** Options for registering a service instance, a group member or a pool node. */
export interface RegistrationOptions extends CallOptions {
  /** Time without a renewal until it expires, 2 s to 1 h. */
  ttl?: Duration | undefined;
  /**
   * Only clients with the same secret can take over the entry. Default: any client can, such as this program after a restart.
   */
  secret?: string | undefined;
}

export class Registration {
  readonly id: string;
  readonly secret: string;
  /** Fires when it leaves, or another client has taken the ID. */
  readonly ended: AbortSignal;
  readonly #context: RecipeContext;
  readonly #target: Target;
  readonly #ttl: Duration | undefined;
  // These two cause the changes of state.
  readonly #lost = new AbortController();
  readonly #left = new AbortController();
  /** Ends the writes that are still in progress some time after `leave`. */
  readonly #stopWrites = new AbortController();
  /** Fires when `signal` is used, so that the watch starts at once. */
  readonly #watchRequested = new AbortController();
  #unanswered = new UnansweredWrites();
  /** The result of the first `leave`. */
  #leaving: Promise<void> | undefined;
  #value: Value;
  #session: Session;
  /** Lease with which to continue after the previous one has ended. It stays the same until that has succeeded. */
  #nextLease: LeaseId | undefined;
  #entry: Registered["entry"];
  /** Serializes the writes of this registration. */
  #writing: Promise<unknown> = Promise.resolve();

  private constructor(context: RecipeContext, target: Target, ttl: Duration | undefined, value: Value, { session, entry }: Registered) {
    this.#context = context;
    this.#target = target;
    this.#ttl = ttl;
    this.#value = value;
    this.#session = session;
    this.#entry = entry;
    this.id = target.id;
    this.secret = target.secret;
    this.ended = openScope(context.host, [this.#left.signal, this.#lost.signal]).signal;
    context.host.background(this.#keepRegistered());
  }

  /** @throws QuorateError `conflict` if the ID belongs to another client; `badField` */
  static async open(
    context: RecipeContext,
    at: Omit<Target, "secret">,
    value: Value,
    { ttl, secret, signal }: RegistrationOptions,
  ): Promise<Registration> {
    const target = { ...at, secret: secret ?? randomSecret(context) };
    registryKey(at.prefix, at.id); // reports an invalid ID before anything is sent
    for (const option of ["ttl", "secret"]) if (value[option] !== undefined) throw errBadField(option, whyNotAField(option));
    const id = randomLease(context);
    const unanswered = new UnansweredWrites();
    try {
      const registered = await putEntry(context, target, value, { ttl, id, signal, replaces: secret === undefined }, unanswered);
      const registration = new Registration(context, target, ttl, value, registered);
      registration.#unanswered = unanswered;
      return registration;
    } catch (error) {
      if (mayTakeEffect(error, signal)) {
        await undoUnrenewed(context, holdTtlSeconds(ttl), async () => {
          await unanswered.cancelAll();
          await deleteEntry(context, target, id);
          // A plain transaction cannot be cancelled, but fails without its lease.
          if (operationStore(context) === undefined) await context.store.revoke(id, CLEAN_UP);
        });
      }
      throw error;
    }
  }

  /** Fires when another client has taken the ID, with that error as its reason. */
  get signal(): AbortSignal {
    this.verify();
    return this.#lost.signal;
  }

  /** Checks at once whether another client has taken the ID. */
  verify(): void {
    this.#watchRequested.abort();
  }

  /** Like `signal`, but starts no watch: for callers that watch the entry themselves and call `verify`. */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** Revision at which the entry was created. It changes if the entry was lost and created again. */
  get incarnation(): number {
    return this.#entry.incarnation;
  }

  /** Revision of the last change. */
  get revision(): number {
    return this.#entry.revision;
  }

  /** The current value. */
  get value(): Value {
    return this.#value;
  }

  /**
   * Changes the value. @throws QuorateError `conflict` if another client has taken the ID; `sessionLost` if it has left; the error of
   * an outage
   */
  async update(change: (value: Value) => Value): Promise<void> {
    if (this.#state === "leaving") throw errSessionLost(`${JSON.stringify(this.id)} has already left`);
    await this.#write(async () => {
      const before = this.#value;
      this.#setValue(change(before));
      try {
        await withRetries(this.#context, () => this.#register(), { signal: this.#lost.signal });
      } catch (error) {
        // A value that is refused, such as one that is too large, would make every later registration fail.
        const isRefused = !isTransient(error) && !isUnknown(error) && !isReason(error, "sessionLost");
        if (isRefused) this.#setValue(before);
        throw error;
      }
    });
  }

  /** Like `update`, for a program that stops: waits only briefly for the store, and never rejects. */
  async updateBeforeLeaving(change: (value: Value) => Value): Promise<void> {
    if (this.#state !== "leaving") await this.#whileStopping(this.update(change), STOP_MS);
  }

  /** Removes the entry, and records a graceful leave. If the store does not respond, that continues in the background. Never rejects. */
  leave(): Promise<void> {
    this.#leaving ??= this.#whileStopping(this.#remove(), STOP_MS);
    return this.#leaving;
  }

  /** Like `leave`, for a call that fails after it has registered. */
  undo(): Promise<void> {
    return cleanUp(this.#context, this.#remove());
  }

  /** Like `leave`, but does not wait if the host finishes background work. */
  async [Symbol.asyncDispose](): Promise<void> {
    await finished(this.#context, this.leave());
  }

  get #state(): "registered" | "lost" | "leaving" {
    if (this.#left.signal.aborted) return "leaving";
    return this.#lost.signal.aborted ? "lost" : "registered";
  }

  get #what(): string {
    return `the registration of ${JSON.stringify(this.id)} in ${this.#target.kind}/${this.#target.name}`;
  }

  /** Waits for a write, but not for an outage. A signal handler has nobody to catch an error, so a refusal is logged. */
  async #whileStopping(write: Promise<unknown>, timeoutMs: number): Promise<void> {
    const { host } = this.#context;
    const ended = write.catch((error: unknown) => {
      const isExpected = isTransient(error) || isReason(error, "conflict") || isReason(error, "sessionLost");
      if (!isExpected) host.log?.("warn", `${this.#what} cannot be changed, and ends with its TTL: ${(error as Error).message}`);
    });
    host.background(ended);
    await within(
      host,
      [],
      timeoutMs,
      (signal) => unlessAborted(ended, signal),
      () => {},
    );
  }

  async #remove(): Promise<void> {
    this.#left.abort();
    await this.#whileStopping(this.#writing, STOP_MS / 2);
    this.#stopWrites.abort(withUnknownOutcome(errSessionLost(`${JSON.stringify(this.id)} has left`)));
    await this.#writing;
    this.#session.detach();
    await removeEventually(this.#context, this.#session.ttlSeconds, async () => {
      await this.#unanswered.cancelAll();
      for (const lease of [this.#session.id, this.#nextLease]) if (lease) await deleteEntry(this.#context, this.#target, lease);
    });
  }

  #write<T>(operation: () => Promise<T>): Promise<T> {
    const done = this.#writing.then(operation);
    this.#writing = done.catch(() => {});
    return done;
  }

  #setValue(value: Value): void {
    this.#value = value;
    this.#unanswered.onValueChanged();
  }

  /** Writes the value. Uses the current lease, or a new one if the store no longer has that. */
  async #register(): Promise<void> {
    const { signal } = this.#stopWrites;
    signal.throwIfAborted();
    await this.#unanswered.cancelEarlierValues(signal);
    if (this.#session.over.aborted && this.#nextLease === undefined) await this.#resumeSession(signal);
    // After a slow response, the resumed session is over already. Its lease is still the one to use, and the write renews it.
    const session = this.#nextLease === undefined ? this.#session : undefined;
    try {
      const registered = await this.#putEntry({ session, ttl: this.#ttl, id: this.#nextLease, former: this.#session.id, signal });
      this.#session = registered.session;
      this.#entry = registered.entry;
      this.#nextLease = undefined;
    } catch (error) {
      if (isReason(error, "conflict")) this.#lose(error);
      throw error;
    }
  }

  /** A lease outlasts an outage of the store, and a store that is full grants no new one. */
  async #resumeSession(signal: AbortSignal): Promise<void> {
    try {
      this.#session = await Session.resume(this.#context, this.#session.id, signal);
    } catch (error) {
      if (signal.aborted || !isReason(error, "sessionLost")) throw error;
      this.#nextLease = randomLease(this.#context);
    }
  }

  async #putEntry(options: RegisterOptions): Promise<Registered> {
    const put = (given: RegisterOptions) => putEntry(this.#context, this.#target, this.#value, given, this.#unanswered);
    try {
      return await put(options);
    } catch (error) {
      // An entry that is older than this one's last write is no takeover: a restore has brought it back.
      const isRestored = isReason(error, "conflict") && Number(error.details["modRevision"]) < this.#entry.revision;
      if (!isRestored) throw error;
      return put({ ...options, former: undefined, replaces: true });
    }
  }

  #lose(error: QuorateError): void {
    if (this.#state === "registered") this.#context.host.log?.("warn", `${this.#what} has ended: ${error.message}`);
    this.#lost.abort(error);
    this.#session.detach();
  }

  /** Waits until the entry is deleted, another client has put it, or its session is over. */
  async #untilTaken(over: AbortSignal): Promise<void> {
    const { host, store } = this.#context;
    const taken: Expected = {
      ...oneKey(registryKey(this.#target.prefix, this.id)),
      isEnd: (events) => events.some(({ type, kv }) => type === "delete" || kv.lease !== this.#session.id),
    };
    await within(host, [over, this.#session.over], undefined, async (signal) => {
      try {
        await untilEvent(store, [taken], this.#entry.asOf, signal);
      } catch {
        // A client that may not watch the entry polls it instead: registering again shows its state, or the refusal.
        await host.sleep(REFUSED_MS, signal).catch(() => {}); // the session or the registration is over
      }
    });
  }

  /** Creates the entry again whenever it is gone, until it leaves or another client has taken the ID. */
  async #keepRegistered(): Promise<void> {
    const { host } = this.#context;
    const over = this.ended;
    const delay = openScope(host, [over, this.#watchRequested.signal]);
    const delayMs = this.#session.ttlSeconds * 1_000 * WATCH_AFTER_FRACTION;
    await host.sleep(delayMs, delay.signal).catch(() => {}); // `signal` was used, or the registration ended
    delay.close();
    let hasEntry = true;
    await keepTrying(host, { signal: over, what: this.#what }, async (onSuccess) => {
      for (;;) {
        if (hasEntry) await this.#untilTaken(over);
        hasEntry = false;
        await this.#write(() => {
          over.throwIfAborted();
          return this.#register();
        });
        hasEntry = true;
        onSuccess();
      }
    });
  }
}
