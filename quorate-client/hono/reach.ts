/** What all middleware here does: finds its client, and decides for the user what happens while the store does not respond. */
import type { Context } from "hono";
import { HTTPException } from "hono/http-exception";
import { type Client, type ConnectOptions, type Duration, fromEnv, isQuorateError } from "../../client/client.ts";
import { isReason } from "../../core/errors.ts";
import { milliseconds } from "../../core/recipes/durations.ts";
import { isPassing } from "../../core/recipes/repeat.ts";
import { openScope, unlessAborted, within } from "../../core/recipes/scope.ts";

/** A client, or a function that returns the one for a request, such as `fromContext`. */
export type ClientOf = Client | ((c: Context) => Client);

export interface ReachOptions {
  /**
   * What to do with requests while the store does not respond: `"deny"` answers them with the status 503, `"allow"` lets them through
   * without what the middleware is for.
   */
  readonly onError?: "allow" | "deny" | undefined;
  /** How long to try to reach the store. Default 2 s. */
  readonly patience?: Duration | undefined;
}

/** The client of a host whose environment belongs to the process. */
let ofProcess: Client | undefined;

/**
 * Returns a client for `QUORATE_URL` and `QUORATE_TOKEN`, wherever they are: in the bindings of a Worker, or in the environment of the process.
 * @throws QuorateError `badField` if there is no address
 */
export function fromContext(c: Context): Client {
  const bindings = c.env as { readonly QUORATE_URL?: unknown } | undefined;
  if (bindings?.QUORATE_URL === undefined) return (ofProcess ??= fromEnv());
  // In a Worker, a request must not use the connections of another one.
  return fromEnv(bindings, { waitUntil: waitUntilOf(c) });
}

/** @returns undefined if the request has no execution context, as under `app.request()` */
function waitUntilOf(c: Context): ConnectOptions["waitUntil"] {
  try {
    return c.executionCtx.waitUntil.bind(c.executionCtx);
  } catch {
    return undefined; // Hono's getter throws, and there is no other way to ask
  }
}

/** Returns the client for a request. */
export function clientFor(client: ClientOf, c: Context): Client {
  return typeof client === "function" ? client(c) : client;
}

/** The part of the patience that is reserved for cleanup. */
const CLEAN_UP_PART = 0.1;

interface AskOptions {
  readonly signal?: AbortSignal;
  /** Duration of a server-side wait, which is added to the timeout. */
  readonly waitMs?: number;
  /** Whether the call undoes its writes when its signal fires. The signal then fires early, so that this is done before the response. */
  readonly cleansUp?: boolean;
}

/**
 * Asks the store.
 * @returns undefined if the store does not respond and the request may go on without it
 * @throws HTTPException with status 503 if it may not; what `ask` throws for other reasons
 */
export async function reach<T>(
  { host }: Client,
  options: ReachOptions,
  ask: (signal: AbortSignal) => Promise<T>,
  { signal, waitMs = 0, cleansUp = false }: AskOptions = {},
): Promise<T | undefined> {
  const timeoutMs = patienceMs(options) + waitMs;
  const scope = openScope(host, [signal], timeoutMs - (cleansUp ? patienceMs(options) * CLEAN_UP_PART : 0));
  try {
    const asked = ask(scope.signal);
    return await (cleansUp ? within(host, [], timeoutMs, (deadline) => unlessAborted(asked, deadline)) : asked);
  } catch (error) {
    const isAway = scope.timedOut() || isPassing(error) || isUnanswered(error);
    if (isAway && options.onError === "allow") return undefined;
    // A turn that was over when its answer came is known to be somebody else's.
    if (!isAway && !isReason(error, "sessionLost")) throw error;
    throw refusal(503, "the store does not respond; try again later", { cause: error });
  } finally {
    scope.close();
  }
}

/** How long to try to reach the store. */
export function patienceMs({ patience = "2s" }: ReachOptions): number {
  return milliseconds(patience, "patience");
}

/** Whether the store has not answered a wait for a turn, or cannot check who asks. */
function isUnanswered(error: unknown): boolean {
  return isQuorateError(error) && (error.details["answered"] === false || error.reason === "issuerAway");
}

/** A body that has not ended after this time is a stream, for which its response must not wait. */
export const WHOLE_BODY_MS = 10;

/** Waits for work, which then goes on in the background. Its error is ignored. @returns whether it has ended in time */
export function atMost({ host }: Client, ms: number, work: Promise<unknown>): Promise<boolean> {
  const ended = work.catch(() => {}).then(() => true);
  host.background(ended);
  return within(
    host,
    [],
    ms,
    (signal) => unlessAborted(ended, signal),
    () => false,
  );
}

/** Replaces the body of the response, and keeps its status and headers. */
export function replaceBody(c: Context, body: BodyInit | null): void {
  const { res } = c;
  c.res = undefined; // otherwise Hono merges the two responses, which turns any body into a stream
  c.res = new Response(body, res);
}

/** An error that Hono answers with this status and text, unless the program's `onError` does something else. */
export function refusal(
  status: 400 | 409 | 410 | 422 | 423 | 500 | 503,
  message: string,
  { cause }: { readonly cause?: unknown } = {},
): HTTPException {
  const isTemporary = [409, 423, 503].includes(status);
  const res = new Response(`${message}\n`, { status, ...(isTemporary && { headers: { "retry-after": "1" } }) });
  return new HTTPException(status, { message, res, cause });
}
