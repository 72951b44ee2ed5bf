/**
 * Server-side operations: the store runs a whole recipe step, such as waiting for a lock and acquiring it, in one request. This saves the
 * round trips between its reads and writes.
 *
 * etcd and custom stores cannot do this. With them, the same recipes run in the client and take several requests.
 */
import type { ErrorReason } from "../../core/error-reasons.ts";
import { errBadField, errAcquireTimeout, errUnsupported, isReason } from "../../core/errors.ts";
import type { ReadOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import { milliseconds } from "../../core/recipes/durations.ts";
import { errUnanswered } from "../../core/recipes/retry.ts";
import { within } from "../../core/recipes/scope.ts";
import type { WaitOptions } from "../../core/recipes/locks/acquisition.ts";
import type * as recipes from "./recipes-here.ts";
import type { Call, OperationStore } from "../wire/wire.ts";
import { repeatIfRevisionLost } from "./monotonic-reads.ts";

type LocalRecipes = typeof recipes;
type ResultOf<Name extends keyof LocalRecipes> = Awaited<ReturnType<LocalRecipes[Name]>>;

/** Optional extensions of `Store`. */
interface StoreExtensions extends Partial<OperationStore> {
  readonly recipes?: Partial<LocalRecipes> | true | undefined;
}

/** Returns the store if it supports server-side operations; undefined if recipes run in the client. */
export function operationStore({ store }: RecipeContext): OperationStore | undefined {
  const { recipes, call } = store as StoreExtensions;
  return recipes || !call ? undefined : (store as unknown as OperationStore);
}

/** Returns the store, for a feature that cannot run in the client. @throws QuorateError `unsupported` for a custom store */
export function serverOf({ store }: RecipeContext, feature: string): OperationStore {
  if (!(store as StoreExtensions).call) throw errUnsupported(`${feature} needs a Quorate server`);
  return store as unknown as OperationStore;
}

/**
 * Runs an operation on the server, or the recipe of this name in the client.
 * @param local the recipe, for stores that do not bring their own. The caller passes it so that bundlers can drop the others.
 * @param args the arguments of the recipe @param request sends the operation to the server
 * @throws QuorateError `unsupported` if neither is possible
 */
export async function runOperation<Name extends keyof LocalRecipes>(
  name: Name,
  local: LocalRecipes[NoInfer<Name>],
  args: Parameters<LocalRecipes[Name]>,
  request: (store: OperationStore) => Promise<ResultOf<Name>>,
): Promise<ResultOf<Name>> {
  const store = args[0].store as StoreExtensions;
  // `etcdWire()` omits the recipes that need `append`, which etcd lacks. These are sent as server-side operations, which Quorate runs and
  // etcd rejects. Only custom stores have neither `recipes` nor `call`.
  const { recipes = !store.call } = store;
  const recipe: unknown = recipes === true ? local : recipes && recipes[name];
  if (recipe) return (recipe as (...all: typeof args) => Promise<ResultOf<Name>>)(...args);
  if (!store.call) throw errUnsupported(`the store has no ${name}`);
  return request(store as OperationStore);
}

/** Query parameters; undefined ones are omitted. */
export type Query = Readonly<Record<string, string | number | boolean | undefined>>;

/** Returns a path with a query. */
export function pathWith(path: string, query: Query): string {
  const args = Object.entries(query).filter(([, value]) => value !== undefined && value !== false);
  return args.length > 0 ? `${path}?${new URLSearchParams(args as string[][])}` : path; // it converts numbers, too
}

/**
 * Parses a response of the store. A proxy may respond with JSON too, but without the expected field.
 * @param field one that the response always has; undefined: the body is empty
 * @throws SyntaxError, which the client treats as not having reached the store
 */
export function parseResponse<T>(body: string, field?: keyof T): T {
  const response = field === undefined ? undefined : (JSON.parse(body) as T | null);
  if (field === undefined ? body === "" : response?.[field] !== undefined) return response as T;
  throw new SyntaxError(`unexpected response ${body.slice(0, 200)}`);
}

/**
 * A call to the v1 API. It is safe to retry unless `more` says otherwise.
 * @param field see `parseResponse` @param message its body, as JSON; undefined fields are omitted
 */
export function callOf<T>(method: string, path: string, field?: keyof T, message?: object, more?: Partial<Call<T>>): Call<T> {
  const body = message && { body: JSON.stringify(message) };
  return { method, path, repeatable: true, decode: (response) => parseResponse(response, field), ...body, ...more };
}

/** The parts of a call that make it safe to repeat, if the caller has given a key. @throws QuorateError `badField` */
export function idempotencyHeader(idempotencyKey: string | undefined): Pick<Call<unknown>, "headers" | "repeatable"> {
  if (idempotencyKey === undefined) return { repeatable: false };
  // The key is sent as a header.
  if (!/^[\x21-\x7e]{1,256}$/.test(idempotencyKey))
    throw errBadField("idempotencyKey", "idempotencyKey: must have 1 to 256 visible ASCII characters");
  return { repeatable: true, headers: { "idempotency-key": idempotencyKey } };
}

/** Returns the minimum-revision header. A serializable read is also at least as new as any response that this client has seen. */
export function minRevisionOf({ seen }: OperationStore, { serializable, minRevision = 0 }: ReadOptions): Pick<Call<unknown>, "headers"> {
  return { headers: { "quorate-min-revision": `${serializable ? Math.max(minRevision, seen) : minRevision}` } };
}

/** Sends a read with the consistency guarantees of `Store.range`. @param field see `parseResponse` */
export function sendRead<T>(store: OperationStore, path: string, field: keyof T, options: ReadOptions, query: Query = {}): Promise<T> {
  const { serializable, signal } = options;
  return repeatIfRevisionLost(store, () =>
    store.call(callOf<T>("GET", pathWith(path, { ...query, serializable }), field, undefined, minRevisionOf(store, options)), signal),
  );
}

/** Returns `instead` if the request fails with this reason. */
export async function unless<T, U>(reason: ErrorReason, request: Promise<T>, instead: U): Promise<T | U> {
  try {
    return await request;
  } catch (error) {
    if (isReason(error, reason)) return instead;
    throw error;
  }
}

/** Grace period for the response after a wait times out. */
const RESPONSE_GRACE_MS = 1_000;

/**
 * Enforces the timeout of a server-side wait even if the store hangs. Without `options.wait`, the client's usual timeouts apply.
 * @param late creates the error if the store has not responded in time @throws what `wait` throws
 */
export async function withWaitTimeout<O extends WaitOptions, T>(
  { host }: RecipeContext,
  options: O,
  wait: (options: O) => Promise<T>,
  late = errAcquireTimeout,
): Promise<T> {
  const ms = milliseconds(options.wait ?? 0, "wait");
  if (!ms) return wait(options);
  return within(
    host,
    [options.signal],
    ms + RESPONSE_GRACE_MS,
    (signal) => wait({ ...options, signal }),
    () => {
      throw errUnanswered(host, late());
    },
  );
}
