/**
 * A registry entry that renews itself. If its session is lost, for example in a network outage, it continues on a new one. Unlike with a
 * lock, this is safe: the ID stays the same, and only its owner can have it. If another client takes over the ID, as registry.ts describes,
 * the earlier registration is lost.
 *
 * Registering, changing the value and leaving take one request each: see core/recipes/registry/registration.ts.
 */
import type { Bytes } from "../../core/bytes/bytes.ts";
import { type QuorateError, errSessionLost, isReason } from "../../core/errors.ts";
import type { CallOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import { type Duration, holdTtlSeconds } from "../../core/recipes/durations.ts";
import type { RegisterOptions, Registered, RegistryEntryId } from "../../core/recipes/registry/registration.ts";
import { REFUSED_MS, isTransient, isUnknown, withRetries } from "../../core/recipes/retry.ts";
import { oneKey } from "../../core/recipes/requests.ts";
import { type Value, randomSecret, registryKey } from "../../core/recipes/registry/registry.ts";
import { openScope } from "../../core/recipes/scope.ts";
import { Session, finished, leaseFor, randomLease } from "../../core/recipes/session/session.ts";
import { type Cancel, undoUnrenewed } from "../../core/recipes/session/undo.ts";
import type { LeaseId } from "../../core/store/command.ts";
import { jsonText } from "../keys/values.ts";
import * as local from "../operations/recipes-here.ts";
import { runOperation, operationStore, parseResponse, callOf, pathWith } from "../operations/operation.ts";
import { cancellableRequest } from "../operations/cancel-request.ts";

const RETRY_MS = 1_000;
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

/** An entry's identity, and the key prefix of its registry. */
interface Target extends RegistryEntryId {
  prefix: Bytes;
  secret: string;
}

export class Registration {
  readonly id: string;
  readonly secret: string;
  readonly #context: RecipeContext;
  readonly #target: Target;
  readonly #ttl: Duration | undefined;
  readonly #lost = new AbortController();
  readonly #left = new AbortController();
  /** Fires when `signal` is used, so that the watch starts at once. */
  readonly #watchRequested = new AbortController();
  #value: Value;
  #session: Session;
  /** Lease with which to continue after the session was lost. It stays the same until that has succeeded. */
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
    const id = randomLease(context);
    const cancels: Cancel[] = [];
    try {
      return new Registration(
        context,
        target,
        ttl,
        value,
        await enter(context, target, value, { ttl, id, signal, replaces: secret === undefined }, cancels),
      );
    } catch (error) {
      // The registration may have succeeded anyway, or still be on its way.
      if (isUnknown(error) || (isTransient(error) && !isReason(error, "unreachable")) || signal?.aborted) {
        await undoUnrenewed(context, holdTtlSeconds(ttl), async () => {
          await Promise.all(cancels.map((cancel) => cancel()));
          await leave(context, target, id);
          // A plain transaction cannot be cancelled, but fails without its lease.
          if (operationStore(context) === undefined) await context.store.revoke(id);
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
   * Changes the value. @throws QuorateError `conflict` if another client has taken the ID; `sessionLost` if it has left; errors that last
   * longer than 5 s
   */
  async update(change: (value: Value) => Value): Promise<void> {
    if (this.#left.signal.aborted) throw errSessionLost(`${JSON.stringify(this.id)} has already left`);
    await this.#write(async () => {
      const value = change(this.#value);
      await withRetries(this.#context, () => this.#enroll(value), { signal: this.#lost.signal });
    });
  }

  /** Removes the entry, and records a graceful leave. If the store does not respond, the entry expires after its TTL. */
  async leave(): Promise<void> {
    if (this.#left.signal.aborted) return;
    this.#left.abort();
    await this.#write(async () => {
      this.#session.detach(); // first, so that the entry is no longer renewed even if the rest fails
      try {
        await leave(this.#context, this.#target, this.#session.id);
      } catch (error) {
        if (!isTransient(error)) throw error;
      }
    });
  }

  /** Like `leave`, for a call that fails after it has registered. Retries in the background, and never rejects. */
  undo(): Promise<void> {
    this.#left.abort();
    return undoUnrenewed(this.#context, this.#session.ttlSeconds, () =>
      this.#write(() => {
        this.#session.detach();
        return leave(this.#context, this.#target, this.#session.id);
      }),
    );
  }

  /** Like `leave`, but does not wait if the host finishes background work. */
  async [Symbol.asyncDispose](): Promise<void> {
    await finished(this.#context, this.leave());
  }

  #write<T>(operation: () => Promise<T>): Promise<T> {
    const done = this.#writing.then(operation);
    this.#writing = done.catch(() => {});
    return done;
  }

  /** Uses the current session, or a new one if that is lost. */
  async #enroll(value: Value): Promise<void> {
    const session = this.#session.over.aborted ? undefined : this.#session;
    if (!session) this.#nextLease ??= randomLease(this.#context);
    this.#value = value;
    try {
      const options = { session, ttl: this.#ttl, id: this.#nextLease, former: this.#session.id };
      const entered = enter(this.#context, this.#target, value, options).catch((error: unknown) => {
        // An entry that is older than this one's last write is no takeover: a restore has brought it back.
        const isRestored = isReason(error, "conflict") && Number(error.details["modRevision"]) < this.#entry.revision;
        if (!isRestored) throw error;
        return enter(this.#context, this.#target, value, { ...options, former: undefined, replaces: true });
      });
      ({ session: this.#session, entry: this.#entry } = await entered);
      this.#nextLease = undefined;
    } catch (error) {
      if (isReason(error, "conflict")) this.#lose(error);
      throw error;
    }
  }

  #lose(error: QuorateError): void {
    this.#lost.abort(error);
    this.#session.detach();
  }

  /** Waits until the entry is deleted, or another client has put it. */
  async #untilTaken(key: Bytes, signal: AbortSignal): Promise<void> {
    const request = { ...oneKey(key), startRevision: this.#entry.asOf + 1, signal };
    for await (const { events } of this.#context.store.watch(request)) {
      if (events.some(({ type, kv }) => type === "delete" || kv.lease !== this.#session.id)) return;
    }
  }

  /** Creates the entry again whenever it is gone, until it leaves or another client has taken the ID. */
  async #keepRegistered(): Promise<void> {
    const { host } = this.#context;
    const key = registryKey(this.#target.prefix, this.id);
    const scope = openScope(host, [this.#left.signal, this.#lost.signal]);
    const over = scope.signal;
    const delay = openScope(host, [over, this.#watchRequested.signal]);
    await host.sleep(this.#session.ttlSeconds * 1_000 * WATCH_AFTER_FRACTION, delay.signal).catch(() => {}); // `signal` was used, or the registration ended
    delay.close();
    while (!over.aborted) {
      const gone = openScope(host, [over, this.#session.over]);
      try {
        await this.#untilTaken(key, gone.signal);
      } catch {
        // The history was compacted, or the client may not watch the entry. Registering again shows the current state.
        await host.sleep(REFUSED_MS, gone.signal).catch(() => {}); // it is gone
      } finally {
        gone.close();
      }
      if (over.aborted) return;
      try {
        await this.#write(async () => {
          if (!over.aborted) await this.#enroll(this.#value);
        });
      } catch (error) {
        if (over.aborted) return;
        if (!isTransient(error) && !isReason(error, "sessionLost")) return this.#lose(error as QuorateError);
        await host.sleep(RETRY_MS + 4 * host.randomBytes(1)[0]!, over).catch(() => {});
      }
    }
  }
}

/** Creates or updates an entry. Temporary errors are retried. @param cancels collects one for each request */
function enter(context: RecipeContext, target: Target, value: Value, options: RegisterOptions, cancels?: Cancel[]): Promise<Registered> {
  return runOperation("register", local.register, [context, target, value, options], async (store) => {
    const { session, former, replaces, signal } = options;
    const own = leaseFor(context, options);
    const { kind, name, id, secret } = target;
    const message = { kind, name, id, secret, value, ttl: `${own.ttlSeconds}s`, former, replace: replaces };
    const call = callOf("PUT", `/v1/registrations/${own.lease}`, undefined, undefined, {
      body: jsonText(message),
      decode: (body: string, headers: Pick<Headers, "get">): Registered["entry"] => ({
        ...parseResponse<Registered["entry"]>(body, "revision"),
        asOf: Number(headers.get("quorate-revision")),
      }),
    });
    const put = async (): Promise<Registered> => {
      let sentMs = context.host.monotonicMs();
      const onDequeue = (): void => void (sentMs = context.host.monotonicMs());
      const { headers, cancel } = cancellableRequest(context, store);
      cancels?.push(cancel);
      const entry = await store.call({ ...call, headers, lane: "acquire", onDequeue }, signal);
      return { session: session ?? Session.renewedAt(context, own, sentMs), entry };
    };
    return withRetries(context, put, { signal });
  });
}

/** Removes an entry that is on this lease, and revokes the lease. */
function leave(context: RecipeContext, target: Target, lease: LeaseId): Promise<void> {
  const { kind, name, id } = target;
  const path = pathWith(`/v1/registrations/${lease}`, { kind, name, id });
  return runOperation("unregister", local.unregister, [context, target, lease], (store) =>
    withRetries(context, () => store.call({ ...callOf<void>("DELETE", path), lane: "release" })),
  );
}
