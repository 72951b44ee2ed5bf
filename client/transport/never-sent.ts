/** Decides whether a failed request has certainly not arrived. For a write, that holds only if send-once.ts has sent it. */
import { isAggregateError, isError } from "../../core/is-error.ts";

/** Codes that occur only before there is a connection. */
const NO_CONNECTION = / (ECONNREFUSED|ENOTFOUND|EAI_AGAIN|\w*CONNECT_TIMEOUT|Connection ?[Rr]efused)/;
/** An open connection can fail with these codes too, so Node's system call or Bun's text must show that there was none. */
const NO_ROUTE = /connect E(HOST|NET)UNREACH|E(HOST|NET)UNREACH:? Unable to connect/;
/** Codes of a failed TLS handshake: the server speaks plain HTTP, or its certificate is not valid for the address. */
const NO_HANDSHAKE = /WRONG_VERSION_NUMBER|CERT_ALTNAME|CERT_HAS_EXPIRED|SELF_SIGNED_CERT|UNABLE_TO_(GET_ISSUER|VERIFY_LEAF)/;
/** Deno's errors have no code. */
const DENO_NO_CONNECTION = "client error (Connect)";

const possibleRepeats = new WeakSet<Error>();

/** Records that Deno was free to repeat the request that has failed with this error, so that the error may be that of the repeat. */
export function markPossibleRepeat(error: unknown): void {
  if (isError(error)) possibleRepeats.add(error);
}

/** Whether an error of `fetch` proves that nothing was sent. Node, Deno and Bun report that; Workers and browsers do not. */
export function neverSent(error: unknown): boolean {
  for (let at = error; isError(at); at = at.cause) {
    const { code = "", syscall = "" } = at as { code?: string; syscall?: string };
    if (syscall === "read" || syscall === "write") return false;
    if (at.message.includes(DENO_NO_CONNECTION)) return !possibleRepeats.has(error as Error);
    // A message may quote the URL. That has no spaces, and each pattern needs one, so no URL can match.
    const text = `${syscall} ${code} ${at.message}`;
    if (NO_CONNECTION.test(text) || NO_ROUTE.test(text) || NO_HANDSHAKE.test(code)) return true;
    // Node has tried several addresses of the host, and some may have timed out.
    if (isAggregateError(at) && at.errors.length > 0) return at.errors.every((one) => one?.syscall === "connect" || neverSent(one));
  }
  return false;
}
