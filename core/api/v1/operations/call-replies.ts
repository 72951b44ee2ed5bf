/** Collects the replies to the calls of a batch, and writes one line of JSON for each. */
import { type Bytes, EMPTY, ascii } from "../../../bytes/bytes.ts";
import { type QuorateError, isQuorateError } from "../../../errors.ts";
import { FREE_BYTES } from "../../../flow/memory-budget.ts";
import type { ApiReply, ApiRequest, Subrequest } from "../../http/exchange.ts";
import { problemReply } from "../../http/problem.ts";

/** A reply that is encoded only as fast as the client reads. */
interface LongReply {
  readonly index: number;
  /** Its line up to the body. */
  readonly start: string;
  readonly chunks: AsyncIterator<Bytes>;
}

/** Quotes and escapes are ASCII, so this works on UTF-8 bytes, even on a chunk that ends within a character. */
const escaped = (text: Bytes): Bytes => JSON.stringify(text).slice(1, -1) as Bytes;
const LINE_END = ascii('"}\n');

/** The replies that have not been written yet. */
export class CallReplies {
  onComplete: (() => void) | undefined;
  readonly #request: ApiRequest;
  #pending: number;
  #lines = "";
  /** Stops counting `#lines` as a buffer of the connection. */
  #releaseLines: (() => void) | undefined;
  #releaseRequestBody: (() => void) | undefined;
  readonly #long: LongReply[] = [];
  #wake: (() => void) | undefined;
  readonly #listeners: ((why?: QuorateError) => void)[] = [];
  #hungUp: { readonly why: QuorateError | undefined } | undefined;
  #isClosed = false;

  /** @param request the batch @param count the number of its calls */
  constructor(request: ApiRequest, count: number) {
    this.#request = request;
    this.#pending = count;
    request.onHangUp?.(this.#hangUp);
  }

  /** Whether every call has finished. */
  get isComplete(): boolean {
    return this.#pending === 0;
  }

  get #isEmpty(): boolean {
    return this.#lines === "" && this.#long.length === 0;
  }

  readonly onHangUp: Subrequest["onHangUp"] = (listener) => {
    if (this.#hungUp === undefined) this.#listeners.push(listener);
    else listener(this.#hungUp.why);
  };

  /** Cancels the calls that are still waiting. */
  readonly #hangUp = (why?: QuorateError): void => {
    if (this.isComplete) return;
    this.#hungUp ??= { why };
    for (const listener of this.#listeners.splice(0)) listener(why);
  };

  /** Takes the reply of a call that has finished. It must not be an endless stream. */
  add(index: number, reply: ApiReply): void {
    this.#enqueue(index, reply);
    if (this.#isClosed) this.#discard();
    if (--this.#pending === 0) {
      this.#releaseRequestBody?.();
      this.onComplete?.();
    }
    this.#wake?.();
  }

  /** Resolves when there is something to write. */
  async untilAny(): Promise<void> {
    if (this.#isEmpty) await new Promise<void>((resolve) => (this.#wake = resolve));
  }

  /** Returns the body of the reply to the batch. It is never a stream like that of a watch, which a clean stop would end early. */
  toBody(): Bytes | AsyncIterable<Bytes> {
    if (this.isComplete && this.#long.length === 0) return this.#takeLines();
    if (!this.isComplete) this.#chargeRequestBody();
    const chunks = this.#chunks();
    const leave = chunks.return.bind(chunks);
    // A generator that has not started would skip its `finally`.
    chunks.return = () => {
      this.#close();
      return leave();
    };
    return chunks;
  }

  /** The reservation of the batch ends when its handler returns, but the calls that still run retain the body. */
  #chargeRequestBody(): void {
    const { requestBudget, body } = this.#request;
    const bytes = Math.max(0, body.length - FREE_BYTES);
    requestBudget?.charge(bytes);
    this.#releaseRequestBody = () => requestBudget?.release(bytes);
  }

  #enqueue(index: number, { status, headers, body }: ApiReply): void {
    const start = `{"index":${index},"status":${status},"headers":${JSON.stringify(headers)},"body":"`;
    if (typeof body !== "string") {
      this.#long.push({ index, start, chunks: (body as AsyncIterable<Bytes>)[Symbol.asyncIterator]() });
      return;
    }
    this.#lines += start + escaped(body) + LINE_END;
    if (this.#lines.length <= FREE_BYTES) return;
    this.#releaseLines?.();
    this.#releaseLines = this.#request.holdUnsent?.(this.#lines.length);
  }

  #takeLines(): Bytes {
    const lines = this.#lines as Bytes;
    this.#lines = EMPTY;
    this.#releaseLines?.();
    this.#releaseLines = undefined;
    return lines;
  }

  async *#chunks(): AsyncGenerator<Bytes, void, void> {
    this.#request.onHangUp?.(this.#hangUp); // the earlier listener has ended with the start of the reply
    try {
      while (!this.isComplete || !this.#isEmpty) {
        await this.untilAny();
        if (this.#lines !== "") yield this.#takeLines();
        const long = this.#long.shift();
        if (long !== undefined) yield* this.#lineOf(long);
      }
    } finally {
      this.#close();
    }
  }

  /** An error within the line aborts the whole reply, which the client detects. */
  async *#lineOf({ index, start, chunks }: LongReply): AsyncGenerator<Bytes, void, void> {
    let hasStarted = false;
    try {
      let next = await chunks.next();
      hasStarted = true;
      yield start as Bytes;
      for (; next.done !== true; next = await chunks.next()) yield escaped(next.value);
      yield LINE_END;
    } catch (error) {
      if (hasStarted || !isQuorateError(error)) throw error;
      this.#enqueue(index, problemReply(error)); // it was evicted while it waited, which need not affect the other calls
    } finally {
      await chunks.return?.();
    }
  }

  #close(): void {
    this.#isClosed = true;
    this.#hangUp();
    this.#discard();
  }

  #discard(): void {
    this.#takeLines();
    for (const { chunks } of this.#long.splice(0)) void chunks.return?.();
  }
}
