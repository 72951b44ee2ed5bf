/** What all implementations of `Outbound` keep of a response. */
import { OUTCOME_HEADER, PROTOCOL_HEADER, REPORT_BYTES_MAX } from "./job-protocol.ts";
import type { OutboundRequest, OutboundResult } from "./outbound-port.ts";
import { isSuccess } from "./response.ts";

const EXCERPT_BYTES_MAX = 512;
/** The time limit for the body of a failure. */
export const EXCERPT_MS_MAX = 1_000;
const SPACE = 0x20;

/** Collects the start of a body: that of a failure, or the report of a job. */
export class ResponseBuffer {
  readonly #status: number;
  readonly #hasReport: boolean;
  readonly #bytes: number[] = [];

  constructor({ headers }: OutboundRequest, status: number) {
    this.#status = status;
    this.#hasReport = PROTOCOL_HEADER in headers;
  }

  /** @returns whether the rest of the body is needed */
  add(chunk: Uint8Array): boolean {
    if (!this.#hasReport && isSuccess(this.#status)) return true;
    const max = this.#hasReport ? REPORT_BYTES_MAX : EXCERPT_BYTES_MAX;
    for (const byte of chunk) {
      const isHeartbeat = this.#hasReport && this.#bytes.length === 0 && byte <= SPACE;
      if (!isHeartbeat && this.#bytes.push(byte) >= max) return false;
    }
    return true;
  }

  result(header: (name: string) => string | undefined): OutboundResult {
    const status = this.#status;
    const location = status >= 300 && status < 400 ? header("location")?.slice(0, EXCERPT_BYTES_MAX) : undefined;
    return {
      status,
      retryAfter: header("retry-after"),
      retry: header("quorate-retry"),
      server: header("server"),
      outcome: header(OUTCOME_HEADER),
      report: this.#hasReport ? this.#text(REPORT_BYTES_MAX) : undefined,
      excerpt: location ?? this.#text(EXCERPT_BYTES_MAX),
    };
  }

  #text(bytesMax: number): string | undefined {
    return this.#bytes.length === 0 ? undefined : new TextDecoder().decode(Uint8Array.from(this.#bytes.slice(0, bytesMax)));
  }
}
