/** Distinguishes errors of a single connection from errors of the whole process. */

/** Codes that only sockets produce, never files. */
const SOCKET_CODES: ReadonlySet<string> = new Set(["ECONNRESET", "ECONNABORTED", "ECONNREFUSED", "EPIPE", "ETIMEDOUT", "EHOSTUNREACH"]);

/** Node's errors for HTTP objects that are used after they have ended, and parser and TLS errors. */
const PREFIXES = ["ERR_HTTP_", "ERR_HTTP2_", "ERR_SSL_", "ERR_TLS_", "HPE_"] as const;

/** System calls that fail for one connection only, whatever the reason. */
const CALLS: ReadonlySet<string> = new Set(["accept", "connect", "shutdown"]);

/** Whether the error can only come from one connection, so that the store and all other connections are unaffected. */
export function isConnectionError(error: unknown): boolean {
  if (!(error instanceof Error) || !("code" in error) || typeof error.code !== "string") return false;
  const { code } = error;
  if (SOCKET_CODES.has(code) || PREFIXES.some((prefix) => code.startsWith(prefix))) return true;
  return "syscall" in error && typeof error.syscall === "string" && CALLS.has(error.syscall);
}
