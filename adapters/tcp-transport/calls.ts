/** Calls over a link: numbers requests, matches responses, and reports for each failed call whether the peer may have received it. */
import { hexId } from "../../core/bytes/hex-id.ts";
import { CODES, type ErrorCode, QuorateError, isQuorateError } from "../../core/errors.ts";

/** Maximum number of pending calls on one link. Further calls fail immediately. */
export const CALLS_MAX = 20_000;

interface PendingCall {
  readonly resolve: (response: unknown) => void;
  readonly reject: (error: QuorateError) => void;
  readonly timer: NodeJS.Timeout;
}

/** A response on the wire: `{ re, ok }` or `{ re, error }`. */
export interface CallResponse {
  readonly re: number;
  readonly ok?: unknown;
  readonly error?: { readonly code: string; readonly reason: string; readonly message: string; readonly details?: Record<string, never> };
}

export function errNotSent(peer: string): QuorateError {
  return new QuorateError("unavailable", "notSent", `member ${hexId(peer)} cannot be reached`, { peer });
}

export function encodeError(error: unknown): NonNullable<CallResponse["error"]> {
  if (isQuorateError(error)) {
    return { code: error.code, reason: error.reason, message: error.message, details: { ...error.details } as Record<string, never> };
  }
  return { code: "internal", reason: "internal", message: error instanceof Error ? error.message : String(error) };
}

export class Calls {
  readonly #peer: string;
  readonly #waiting = new Map<number, PendingCall>();
  #number = 0;

  constructor(peer: string) {
    this.#peer = peer;
  }

  /** @param send sends the numbered request and returns false if it was not sent */
  request(send: (number: number) => boolean, timeoutMs: number): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const number = ++this.#number;
      if (this.#waiting.size >= CALLS_MAX || !send(number)) {
        reject(errNotSent(this.#peer));
        return;
      }
      const timer = setTimeout(() => this.#settle(number)?.reject(errUnknown(this.#peer, `no response within ${timeoutMs} ms`)), timeoutMs);
      this.#waiting.set(number, { resolve, reject, timer });
    });
  }

  onResponse(response: CallResponse): void {
    const waiting = this.#settle(response.re);
    if (waiting === undefined) return; // the call has timed out
    if (response.error === undefined) waiting.resolve(response.ok);
    else {
      const { code, reason, message, details } = response.error;
      waiting.reject(new QuorateError(code in CODES ? (code as ErrorCode) : "unknown", reason, message, details ?? {}));
    }
  }

  /** The link was lost. The outcome of pending calls is unknown. */
  failAll(): void {
    for (const number of [...this.#waiting.keys()]) this.#settle(number)?.reject(errUnknown(this.#peer, "the connection was lost"));
  }

  #settle(number: number): PendingCall | undefined {
    const waiting = this.#waiting.get(number);
    if (waiting === undefined) return undefined;
    this.#waiting.delete(number);
    clearTimeout(waiting.timer);
    return waiting;
  }
}

function errUnknown(peer: string, why: string): QuorateError {
  return new QuorateError("unavailable", "timeout", "etcdserver: request timed out", { peer, why });
}
