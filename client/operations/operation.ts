/**
 * Acts: what the store does for a client in one request, such as acquiring a lock, including the wait for it. At the store, the recipes of all
 * clients run next to the data, so that none of their steps has to travel.
 *
 * An etcd, or a store of the caller's own, cannot do this. There the same recipes run in the client, and take several requests.
 */
import type { ErrorReason } from "../../core/error-reasons.ts";
import { errBadField, errNoTurn, errUnsupported, isReason } from "../../core/errors.ts";
import type { ReadOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import { milliseconds } from "../../core/recipes/durations.ts";
import { within } from "../../core/recipes/scope.ts";
import type { WaitOptions } from "../../core/recipes/locks/acquisition.ts";
import type * as recipes from "../recipes-here.ts";
import type { Call } from "../wire.ts";
import { recipesFromFile } from "./recipes-file.ts";

/** The recipes that `recipes-here.ts` exports. */
type RecipesHere = typeof recipes;
type ResultOf<Name extends keyof RecipesHere> = Awaited<ReturnType<RecipesHere[Name]>>;

/** A store that carries out acts. */
export interface ActingStore {
  /** Newest revision in any response so far. */
  seen: number;
  call<T>(call: Call<T>, signal?: AbortSignal): Promise<T>;
}

/** What a store may have in addition to `Store`. */
interface MoreOfStore extends Partial<ActingStore> {
  readonly recipes?: Partial<RecipesHere> | true | undefined;
}

/** Returns the store if it carries out acts; otherwise the recipes run here. */
export function actingStore({ store }: RecipeContext): ActingStore | undefined {
  const { recipes, call } = store as MoreOfStore;
  return recipes || !call ? undefined : (store as unknown as ActingStore);
}

/**
 * Carries out an act: the store does it, or the recipe of this name runs here.
 * @param given the arguments of the recipe @param ask lets the store do it
 * @throws QuorateError `unsupported` if neither is possible
 */
export async function act<Name extends keyof RecipesHere>(
  name: Name,
  given: Parameters<RecipesHere[Name]>,
  ask: (store: ActingStore) => Promise<ResultOf<Name>>,
): Promise<ResultOf<Name>> {
  const store = given[0].store as MoreOfStore;
  // `etcdWire()` brings no recipe that begins with an `append`, which etcd does not have. This project's server has it, and carries out the
  // whole act also for clients that use that wire; an etcd refuses it. Only stores of the caller's own have neither recipes nor acts.
  const { recipes = !store.call } = store;
  const here = recipes === true ? await recipesFromFile() : recipes || undefined;
  const recipe = here?.[name] as ((...all: typeof given) => Promise<ResultOf<Name>>) | undefined;
  if (recipe) return recipe(...given);
  if (!store.call) throw errUnsupported(`the store has no ${name}`);
  return ask(store as ActingStore);
}

/** A field of a query; undefined ones are left out. */
export type Query = Readonly<Record<string, string | number | boolean | undefined>>;

/** Returns a path with a query. */
export function pathWith(path: string, query: Query): string {
  const given = Object.entries(query).filter(([, value]) => value !== undefined && value !== false);
  return given.length > 0 ? `${path}?${new URLSearchParams(given as string[][])}` : path; // it converts numbers, too
}

/**
 * Reads an answer of the store. Whatever answers instead, such as a proxy, also says it in JSON at times, but without this field.
 * @param field one that the answer always has; undefined: it is empty
 * @throws SyntaxError, by which the client knows that it has not reached the store
 */
export function answerIn<T>(body: string, field?: keyof T): T {
  const answer = field === undefined ? undefined : (JSON.parse(body) as T | null);
  if (field === undefined ? body === "" : answer?.[field] !== undefined) return answer as T;
  throw new SyntaxError(`unexpected response ${body.slice(0, 200)}`);
}

/**
 * A call to the v1 API. It is safe to repeat unless `more` says otherwise.
 * @param field see `answerIn` @param message its body, as JSON; undefined fields are left out
 */
export function callOf<T>(method: string, path: string, field?: keyof T, message?: object, more?: Partial<Call<T>>): Call<T> {
  const body = message && { body: JSON.stringify(message) };
  return { method, path, repeatable: true, decode: (answer) => answerIn(answer, field), ...body, ...more };
}

/** The parts of a call that make it safe to repeat, if the caller has given a key. @throws QuorateError `badField` */
export function onceHeader(idempotencyKey: string | undefined): Pick<Call<unknown>, "headers" | "repeatable"> {
  if (idempotencyKey === undefined) return { repeatable: false };
  // What a header can carry.
  if (!/^[\x21-\x7e]{1,256}$/.test(idempotencyKey))
    throw errBadField("idempotencyKey", "idempotencyKey: must have 1 to 256 visible ASCII characters");
  return { repeatable: true, headers: { "idempotency-key": idempotencyKey } };
}

/** With this header, a read is as new as the caller wants. If any member may answer, it is also as new as what this client has seen. */
export function minRevisionOf({ seen }: ActingStore, { serializable, minRevision = 0 }: ReadOptions): Pick<Call<unknown>, "headers"> {
  return { headers: { "quorate-min-revision": `${serializable ? Math.max(minRevision, seen) : minRevision}` } };
}

/** Reads something, with the same promises as `Store.range`. @param field see `answerIn` */
export function ask<T>(store: ActingStore, path: string, field: keyof T, options: ReadOptions, query: Query = {}): Promise<T> {
  const { serializable, signal } = options;
  return store.call(callOf("GET", pathWith(path, { ...query, serializable }), field, undefined, minRevisionOf(store, options)), signal);
}

/** Returns `instead` if the store refuses for this reason. */
export async function unless<T, U>(reason: ErrorReason, asked: Promise<T>, instead: U): Promise<T | U> {
  try {
    return await asked;
  } catch (error) {
    if (isReason(error, reason)) return instead;
    throw error;
  }
}

/** The answer of the store may come this much later than the wait ends. */
const ANSWER_MS = 1_000;

/**
 * Lets the store wait for something, such as a turn, and ends in time even if the store hangs. Without a time to wait, the client's usual
 * limits apply.
 * @param late the error if the store has not answered in time @throws what `wait` throws
 */
export async function inTime<O extends WaitOptions, T>(
  { host }: RecipeContext,
  options: O,
  wait: (options: O) => Promise<T>,
  late = errNoTurn,
): Promise<T> {
  const ms = milliseconds(options.wait ?? 0, "wait");
  if (!ms) return wait(options);
  return within(
    host,
    [options.signal],
    ms + ANSWER_MS,
    (signal) => wait({ ...options, signal }),
    () => {
      throw late();
    },
  );
}
