/**
 * Decides whether a request may bypass Node's `fetch`. It may only if the program cannot tell: mocks, proxies and tracers that rely on
 * `fetch` must get every request. Each check recognizes Node's default, so whatever is unknown, also in a later Node, leads to `fetch`.
 */
import type { Defer } from "../request-context.ts";
import { builtIn, isNode } from "./modules.ts";

/** Where undici keeps the global dispatcher: up to its version 7, and since. They are unset until something loads it. */
const OLD_DISPATCHER = /* @__PURE__ */ Symbol.for("undici.globalDispatcher.1");
const DISPATCHER = /* @__PURE__ */ Symbol.for("undici.globalDispatcher.2");
/** Tracers and loggers observe `fetch` through these. */
const CHANNELS = ["undici:request:create", "undici:request:headers", "undici:client:sendHeaders"];

interface Dispatcher {
  readonly dispatch: unknown;
  readonly [field: symbol]: unknown;
}

const globals = globalThis as unknown as Readonly<Record<symbol, Dispatcher | undefined>>;
/** The functions and dispatchers that have been examined, and whether each is the default. */
const verdicts = /* @__PURE__ */ new WeakMap<object, boolean>();
let immediate: Defer | undefined;

/** Node's `setImmediate`, kept from its first use. undefined while a test has only offered a fake one, which would hold back requests. */
export function nodeImmediate(): Defer | undefined {
  const { setImmediate: current } = globalThis as { readonly setImmediate?: Defer };
  return (immediate ??= isNodeFunction(current, "new Immediate(") ? current : undefined);
}

/** Whether the next request may use `node:http`. A program can replace or observe `fetch` at any time, so this is asked for each. */
export function mayBypassFetch(): boolean {
  if (!isNode() || !isNodeFunction(globalThis.fetch, "internal/deps/undici/undici")) return false;
  // A mock of `node:http`, such as nock 13, may refuse requests that it has never seen before.
  if (!isNodeFunction(builtIn("http").ClientRequest, "function ClientRequest(")) return false;
  const hasFakeTimers = nodeImmediate() === undefined;
  const isObserved = CHANNELS.some((name) => builtIn("diagnostics_channel").hasSubscribers(name));
  return !hasFakeTimers && !isObserved && hasDefaultDispatcher();
}

/** Whether there is a global `WebSocket`. On Node, reading it would load all of `fetch`. */
export function hasWebSocket(): boolean {
  const isUnloaded = isNode() && !(OLD_DISPATCHER in globals);
  return isUnloaded ? "WebSocket" in globalThis : typeof WebSocket === "function";
}

/** @param text a part of the source of Node's function. A wrapper has its own source, and a proxy has none */
function isNodeFunction(candidate: unknown, text: string): boolean {
  // In a sandbox such as Jest's, it comes from another realm, whose dispatcher is out of sight.
  return candidate instanceof Function && remembered(candidate, () => Function.prototype.toString.call(candidate).includes(text));
}

function hasDefaultDispatcher(): boolean {
  const [old, current] = [globals[OLD_DISPATCHER], globals[DISPATCHER]];
  const oldWrapsCurrent = current !== undefined && old?.constructor?.name === "Dispatcher1Wrapper";
  return isDefaultAgent(current) && (oldWrapsCurrent || isDefaultAgent(old));
}

/** Whether a dispatcher is unset, or is undici's `new Agent()` without options, interceptors or a subclass. */
function isDefaultAgent(agent: Dispatcher | undefined): boolean {
  if (agent === undefined) return true;
  const prototype = Object.getPrototypeOf(agent) as Dispatcher | null;
  if (agent.dispatch !== prototype?.dispatch) return false;
  return remembered(agent, () => {
    const field = (name: string): unknown => agent[Object.getOwnPropertySymbols(agent).find((key) => key.description === name)!];
    const isAgent = agent.constructor?.name === "Agent" && Object.getPrototypeOf(prototype)?.constructor?.name === "DispatcherBase";
    const [factory, options] = [field("factory") as (() => unknown) | undefined, field("options") as object | undefined];
    const hasNoOptions = options !== undefined && Object.values(options).every((value) => value === undefined || value === Infinity);
    return isAgent && factory?.name === "defaultFactory" && hasNoOptions;
  });
}

function remembered(subject: object, examine: () => boolean): boolean {
  if (!verdicts.has(subject)) verdicts.set(subject, examine());
  return verdicts.get(subject)!;
}
