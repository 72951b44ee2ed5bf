/** Writes or removes a registry entry with one request. See core/recipes/registry/registration.ts. */
import type { Bytes } from "../../core/bytes/bytes.ts";
import { isReason } from "../../core/errors.ts";
import { CLEAN_UP } from "../../core/recipes/clean-up.ts";
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import type { RegisterOptions, Registered, RegistryEntryId } from "../../core/recipes/registry/registration.ts";
import type { Value } from "../../core/recipes/registry/registry.ts";
import { isTransient, isUnknown, withRetries } from "../../core/recipes/retry.ts";
import { unlessAborted } from "../../core/recipes/scope.ts";
import { Session, leaseFor } from "../../core/recipes/session/session.ts";
import type { Cancel } from "../../core/recipes/session/undo.ts";
import type { LeaseId } from "../../core/store/command.ts";
import { writeJson } from "../../core/values/json.ts";
import { cancellableRequest } from "../operations/cancel-request.ts";
import { runOperation } from "../operations/operation.ts";
import { callOf, parseResponse, pathWith } from "../wire/calls.ts";

/** Limits the requests that are cancelled after a long outage. The latest ones are the most likely to be still on their way. */
const UNANSWERED_MAX = 8;

/** An entry's identity, and the key prefix of its registry. */
export interface Target extends RegistryEntryId {
  prefix: Bytes;
  secret: string;
}

/** The writes of one entry that got no response. One that arrives late would undo a later value, or create the entry after it has left. */
export class UnansweredWrites {
  #ofCurrentValue: Cancel[] = [];
  #ofEarlierValues: Cancel[] = [];

  add(cancel: Cancel): void {
    this.#ofCurrentValue.push(cancel);
  }

  onValueChanged(): void {
    this.#ofEarlierValues.push(...this.#ofCurrentValue.splice(0));
  }

  /** Prepares for the next write. Writes of the same value do no harm yet. */
  async cancelEarlierValues(signal: AbortSignal): Promise<void> {
    await unlessAborted(Promise.all(this.#ofEarlierValues.map((cancel) => cancel())), signal);
    this.#ofEarlierValues = [];
    this.#ofCurrentValue = this.#ofCurrentValue.slice(-UNANSWERED_MAX);
  }

  async cancelAll(): Promise<void> {
    await Promise.all([...this.#ofEarlierValues, ...this.#ofCurrentValue].map((cancel) => cancel()));
  }
}

/** Whether a failed request may have succeeded anyway, or still be on its way. */
export function mayTakeEffect(error: unknown, signal: AbortSignal | undefined): boolean {
  const wasSent = isTransient(error) && !isReason(error, "unreachable");
  return isUnknown(error) || wasSent || signal?.aborted === true;
}

/** Creates or updates an entry. Temporary errors are retried. @param unanswered collects each request that may still take effect */
export async function putEntry(
  context: RecipeContext,
  target: Target,
  value: Value,
  options: RegisterOptions,
  unanswered: UnansweredWrites,
): Promise<Registered> {
  writeJson(value); // also refuses it if the client writes the key itself
  return runOperation("register", [context, target, value, options], async (store) => {
    const { session, former, replaces, signal } = options;
    const own = leaseFor(context, options);
    const { kind, name, id, secret } = target;
    const message = { kind, name, id, secret, value, ttl: `${own.ttlSeconds}s`, former, replace: replaces };
    const call = callOf("PUT", `/v1/registrations/${own.lease}`, undefined, undefined, {
      body: writeJson(message),
      decode: (body: string, headers: Pick<Headers, "get">): Registered["entry"] => ({
        ...parseResponse<Registered["entry"]>(body, "revision"),
        asOf: Number(headers.get("quorate-revision")),
      }),
    });
    const put = async (): Promise<Registered> => {
      let sentMs = context.host.monotonicMs();
      const onDequeue = (): void => void (sentMs = context.host.monotonicMs());
      const { headers, cancel } = cancellableRequest(context, store);
      try {
        const entry = await store.call({ ...call, headers, lane: "acquire", onDequeue }, signal);
        return { session: session ?? Session.renewedAt(context, own, sentMs), entry };
      } catch (error) {
        if (mayTakeEffect(error, signal)) unanswered.add(cancel);
        throw error;
      }
    };
    return withRetries(context, put, { signal });
  });
}

/** Removes an entry that is on this lease, and revokes the lease. */
export function deleteEntry(context: RecipeContext, target: Target, lease: LeaseId): Promise<void> {
  const { kind, name, id } = target;
  const path = pathWith(`/v1/registrations/${lease}`, { kind, name, id });
  return runOperation("unregister", [context, target, lease], (store) =>
    store.call(callOf<void>("DELETE", path, undefined, undefined, CLEAN_UP)),
  );
}
