/** Limits on the resources that one client can use, with their reasons. */

/** Size of the request line and all header lines. Keys of the v2 API are part of the request line, so Node's 16 KiB are too few. */
export const HEADER_BYTES_MAX = 64 * 1024;
/** Number of header lines in a request. Node silently drops lines above its own limit, so this one is lower. */
export const HEADER_LINES_MAX = 256;
/** Time from the first byte of a request to the end of its headers. */
export const HEADERS_TIMEOUT_MS = 10_000;
/** Time from the start of a connection to the end of the TLS handshake. */
export const TLS_HANDSHAKE_MS = 10_000;
/** Time from the first to the last byte of a body that is not a stream. */
export const BODY_TIMEOUT_MS = 30_000;
/** Time for which the rest of a refused body is ignored before the connection is closed. */
export const LINGER_MS = 2_000;
/**
 * Time after which an idle connection is closed. It is longer than the usual 60 s of proxies, so that the proxies close first. Connections
 * that have not sent anything yet may be idle as long: clients keep those whose request was given up, and use them later.
 */
export const IDLE_TIMEOUT_MS = 75_000;
/** The same as the value of the header `Keep-Alive`, for clients that would close earlier. */
export const KEEP_ALIVE = `timeout=${IDLE_TIMEOUT_MS / 1_000}`;
/**
 * Time after which a connection is closed whose client may have left unnoticed; see `ConnectionBuffers.deaf`. It is longer than the longest
 * wait that has an end.
 */
export const DEAF_TIMEOUT_MS = 75_000;
/** How often connections are checked for timeouts. */
export const TIMEOUT_CHECK_MS = 2_000;
/** Number of pipelined requests of a connection that may wait for earlier replies. A client that sends more is disconnected. */
export const PIPELINED_MAX = 64;
/** Idle time before the first TCP keepalive probe. A dead client is noticed a few probes later. */
export const TCP_KEEPALIVE_MS = 30_000;
/** Time that a shutdown waits for slow clients before it disconnects them. */
export const SHUTDOWN_GRACE_MS = 5_000;
/** Maximum size of a request body for a given maximum size of a write: base64 adds a third, JSON escapes and form encoding more. */
export const bodyBytesMaxFor = (requestBytesMax: number): number => 3 * requestBytesMax + 512 * 1024;
/**
 * Maximum number of namespaces that requests can create on a member. Each takes memory, even one that was only read.
 * @param dataBytes memory for the data of the member
 */
export const namespacesMaxFor = (dataBytes: number): number => Math.max(10, Math.min(1_000, Math.floor(dataBytes / 2 ** 20)));
