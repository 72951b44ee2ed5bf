/** Tracks whether a store responds, and logs one line when an outage begins and one when it ends. All times are on the monotonic clock. */
import type { QuorateError } from "../../core/errors.ts";
import type { Connection } from "../../core/recipes/client-port.ts";
import { isOutOfSubrequests } from "../../core/recipes/retry.ts";
import type { Platform } from "../host.ts";
import { log } from "../log.ts";

/** Longer than a failover or an election, which need no attention. */
const OUTAGE_MS = 3_000;
/** The same once a call has given up, because a function may not run for longer. */
const FAILED_CALL_OUTAGE_MS = 500;

export class StoreStatus implements Connection {
  readonly url: string;
  hasAnswered = false;
  failure: QuorateError | undefined;
  failedMs = -Infinity;
  respondedMs = -Infinity;
  isDown = false;
  readonly #platform: Pick<Platform, "monotonicMs">;
  /** When the first of the current failures began. */
  #sinceMs = Infinity;
  /** Whether the line about this outage has named more than a timeout. */
  #hasNamedCause = false;

  constructor(url: string, platform: Pick<Platform, "monotonicMs">) {
    this.url = url;
    this.#platform = platform;
  }

  /** Records a result or a refusal. @param sentMs when its request was sent */
  responded(sentMs: number): void {
    this.hasAnswered = true;
    // A server that stops refuses new connections, but still responds on the open ones.
    const refusesConnections = this.isDown && this.failure?.reason === "unreachable";
    if (refusesConnections && sentMs < this.#sinceMs) return;
    this.respondedMs = this.#platform.monotonicMs();
    this.failure = undefined;
    this.#sinceMs = Infinity;
    if (!this.isDown) return;
    this.isDown = false;
    log("info", `the store at ${this.url} is available again`);
  }

  /** Records a transient error. @param dueMs since when a response was expected */
  failed(error: QuorateError, dueMs = Infinity): void {
    if (isOutOfSubrequests(error)) return; // the failure of a probe that was never sent
    this.hasAnswered ||= error.reason === "noLeader"; // etcd has no header by which `learn` would recognize it
    this.failure = error;
    this.failedMs = this.#platform.monotonicMs();
    this.#sinceMs = Math.min(this.#sinceMs, this.failedMs, Math.max(dueMs, this.respondedMs));
    this.#reportAfter(OUTAGE_MS);
  }

  /** Records that a call has ended without a response. @param hasUsedAllAttempts false if its caller's timeout has ended it */
  gaveUp(hasUsedAllAttempts: boolean): void {
    const mayBeWrongAddress = hasUsedAllAttempts && this.respondedMs === -Infinity;
    this.#reportAfter(mayBeWrongAddress ? 0 : FAILED_CALL_OUTAGE_MS);
  }

  #reportAfter(ms: number): void {
    if (this.#platform.monotonicMs() - this.#sinceMs < ms) return;
    const namesCause = this.failure!.reason !== "timeout";
    // A short timeout can come before the error that explains a wrong address or certificate.
    const isNews = namesCause && !this.#hasNamedCause && this.respondedMs === -Infinity;
    if (this.isDown && !isNews) return;
    this.#hasNamedCause = namesCause;
    this.isDown = true;
    log("warn", `the store at ${this.url} is unavailable: ${this.failure!.message}`);
  }
}
