/**
 * A place on a roster that renews itself. If its session is lost, for example because the network was down, it continues on a new one.
 * Unlike with a lock, this is safe: the ID stays the same, and only its owner can have it. If a client registers the ID later, by the rules of
 * registry.ts, the earlier registration is lost.
 *
 * Registering, changing the value and leaving take one request each: see core/recipes/registry/registration.ts.
 */
import type { Bytes } from "../../core/bytes/bytes.ts";
import { type QuorateError, errSessionLost, isReason } from "../../core/errors.ts";
import { cleanUp } from "../../core/recipes/clean-up.ts";
import type { CallOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import type { Duration } from "../../core/recipes/durations.ts";
import type { RegisterOptions, Registered, Seat } from "../../core/recipes/registry/registration.ts";
import { REFUSED_MS, isPassing, repeat } from "../../core/recipes/repeat.ts";
import { oneKey } from "../../core/recipes/requests.ts";
import { type Value, randomSecret, rosterKey } from "../../core/recipes/registry/registry.ts";
import { openScope } from "../../core/recipes/scope.ts";
import { Session, finished, leaseFor, randomLease } from "../../core/recipes/session/session.ts";
import type { LeaseId } from "../../core/store/command.ts";
import { jsonText } from "../values.ts";
import { act, answerIn, callOf, pathWith } from "./operation.ts";
import { requestId } from "./request-id.ts";

const AGAIN_MS = 1_000;
/** The entry is watched from about the first renewal on. A program that ends before does not need it. */
const WATCHED_PART = 0.3;

export interface RegistrationOptions extends CallOptions {
  /** Time without a renewal until it expires, 2 s to 1 h. */
  readonly ttl?: Duration | undefined;
  /**
   * Only clients with the same secret can take over the entry. Default: any client can, such as this program after a restart.
   */
  readonly secret?: string | undefined;
}

/** A seat, and the prefix of the keys of its roster. */
interface Place extends Seat {
  readonly prefix: Bytes;
  readonly secret: string;
}

export class Registration {
  readonly id: string;
  readonly secret: string;
  readonly #context: RecipeContext;
  readonly #place: Place;
  readonly #ttl: Duration | undefined;
  readonly #lost = new AbortController();
  readonly #left = new AbortController();
  /** Fires when the entry has to be watched at once, because somebody uses `signal`. */
  readonly #asked = new AbortController();
  #value: Value;
  #session: Session;
  /** Lease with which to continue after the session was lost. It stays the same until that has succeeded. */
  #nextLease: LeaseId | undefined;
  #entry: Registered["entry"];
  /** Writes of this registration, one after another. */
  #writing: Promise<unknown> = Promise.resolve();

  private constructor(context: RecipeContext, place: Place, ttl: Duration | undefined, value: Value, { session, entry }: Registered) {
    this.#context = context;
    this.#place = place;
    this.#ttl = ttl;
    this.#value = value;
    this.#session = session;
    this.#entry = entry;
    this.id = place.id;
    this.secret = place.secret;
    context.host.background(this.#stay());
  }

  /** @throws QuorateError `conflict` if the ID belongs to another client; `badField` */
  static async open(
    context: RecipeContext,
    at: Omit<Place, "secret">,
    value: Value,
    { ttl, secret, signal }: RegistrationOptions,
  ): Promise<Registration> {
    const place = { ...at, secret: secret ?? randomSecret(context) };
    rosterKey(at.prefix, at.id); // reports an invalid ID before anything is sent
    const id = randomLease(context);
    try {
      return new Registration(
        context,
        place,
        ttl,
        value,
        await enter(context, place, value, { ttl, id, signal, replaces: secret === undefined }),
      );
    } catch (error) {
      // It may have been registered all the same. If this fails too, the entry ends with its TTL.
      if (isPassing(error) || signal?.aborted) await cleanUp(context, leave(context, place, id));
      throw error;
    }
  }

  /** Fires when another client has taken the ID, with that error as its reason. */
  get signal(): AbortSignal {
    this.look();
    return this.#lost.signal;
  }

  /** Finds out at once whether another client has taken the ID. */
  look(): void {
    this.#asked.abort();
  }

  /** Like `signal`, for those who see by themselves whether the entry is there, and say so with `look`. */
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
      await repeat(this.#context, () => this.#enroll(value), { signal: this.#lost.signal });
    });
  }

  /** Removes the entry, and records that it left by itself. If the store does not answer, the entry disappears after its TTL. */
  async leave(): Promise<void> {
    if (this.#left.signal.aborted) return;
    this.#left.abort();
    await this.#write(async () => {
      this.#session.detach(); // first, so that the entry is no longer renewed even if the rest fails
      try {
        await leave(this.#context, this.#place, this.#session.id);
      } catch (error) {
        if (!isPassing(error)) throw error;
      }
    });
  }

  /** Like `leave`, but does not wait if the host finishes background work. */
  async [Symbol.asyncDispose](): Promise<void> {
    await finished(this.#context, this.leave());
  }

  #write<T>(act: () => Promise<T>): Promise<T> {
    const done = this.#writing.then(act);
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
      ({ session: this.#session, entry: this.#entry } = await enter(this.#context, this.#place, value, options));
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
  async #stay(): Promise<void> {
    const { host } = this.#context;
    const key = rosterKey(this.#place.prefix, this.id);
    const scope = openScope(host, [this.#left.signal, this.#lost.signal]);
    const over = scope.signal;
    const unasked = openScope(host, [over, this.#asked.signal]);
    await host.sleep(this.#session.ttlSeconds * 1_000 * WATCHED_PART, unasked.signal).catch(() => {}); // asked for, or over
    unasked.close();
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
        if (!isPassing(error) && !isReason(error, "sessionLost")) return this.#lose(error as QuorateError);
        await host.sleep(AGAIN_MS + 4 * host.randomBytes(1)[0]!, over).catch(() => {});
      }
    }
  }
}

/** Creates or updates an entry. Temporary errors are retried. */
function enter(context: RecipeContext, place: Place, value: Value, options: RegisterOptions): Promise<Registered> {
  return act("register", [context, place, value, options], async (store) => {
    const { session, former, replaces, signal } = options;
    const own = leaseFor(context, options);
    const { kind, name, id, secret } = place;
    const message = { kind, name, id, secret, value, ttl: `${own.ttlSeconds}s`, former, replace: replaces };
    const call = callOf("PUT", `/v1/registrations/${own.lease}`, undefined, undefined, {
      body: jsonText(message),
      decode: (body: string, headers: Pick<Headers, "get">): Registered["entry"] => ({
        ...answerIn<Registered["entry"]>(body, "revision"),
        asOf: Number(headers.get("quorate-revision")),
      }),
    });
    const put = async (): Promise<Registered> => {
      const sentMs = context.host.monotonicMs();
      const entry = await store.call({ ...call, ...requestId(context.host) }, signal);
      return { session: session ?? Session.renewedAt(context, own, sentMs), entry };
    };
    return repeat(context, put, { signal });
  });
}

/** Removes an entry that is on this lease, and ends the lease. */
function leave(context: RecipeContext, place: Place, lease: LeaseId): Promise<void> {
  const { kind, name, id } = place;
  const path = pathWith(`/v1/registrations/${lease}`, { kind, name, id });
  return act("unregister", [context, place, lease], (store) => repeat(context, () => store.call(callOf<void>("DELETE", path))));
}
