/**
 * Server-side operations: the store runs a whole recipe step, such as waiting for a lock and acquiring it, in one request. This saves the
 * round trips between its reads and writes.
 *
 * etcd cannot do this, so `etcdWire()` brings a table of those recipes that it supports, which then run in the client and take several requests.
 */
import { errAcquireTimeout, errUnsupported } from "../../core/errors.ts";
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import { errUnanswered } from "../../core/recipes/retry.ts";
import { within } from "../../core/recipes/scope.ts";
import type { WaitOptions } from "../../core/recipes/locks/acquisition.ts";
import type * as recipes from "./recipes-here.ts";
import type { OperationStore } from "../wire/wire.ts";
import { milliseconds } from "../../core/recipes/durations.ts";

type LocalRecipes = typeof recipes;
type ResultOf<Name extends keyof LocalRecipes> = Awaited<ReturnType<LocalRecipes[Name]>>;

/** Optional extensions of `Store`. */
interface StoreExtensions extends Partial<OperationStore> {
  readonly recipes?: Partial<LocalRecipes> | undefined;
}

/** Returns the store if it supports server-side operations; undefined if recipes run in the client. */
export function operationStore({ store }: RecipeContext): OperationStore | undefined {
  const { recipes, call } = store as StoreExtensions;
  return recipes || !call ? undefined : (store as unknown as OperationStore);
}

/** Returns the store, for a feature that cannot run in the client. @throws QuorateError `unsupported` unless it uses the v1 API */
export function serverOf(context: RecipeContext, feature: string): OperationStore {
  const store = operationStore(context);
  if (store === undefined) throw errUnsupported(`${feature} needs the v1 API of Quorate`);
  return store;
}

/**
 * Runs an operation on the server, or the recipe of this name in the client.
 * @param args the arguments of the recipe @param request sends the operation to the server
 * @throws QuorateError `unsupported` if neither is possible
 */
export async function runOperation<Name extends keyof LocalRecipes>(
  name: Name,
  args: Parameters<LocalRecipes[Name]>,
  request: (store: OperationStore) => Promise<ResultOf<Name>>,
): Promise<ResultOf<Name>> {
  const [context] = args;
  const recipe: unknown = (context.store as StoreExtensions).recipes?.[name];
  if (recipe) return (recipe as (...all: typeof args) => Promise<ResultOf<Name>>)(...args);
  return request(serverOf(context, name));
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
