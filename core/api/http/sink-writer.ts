/** Writes to a streaming reply only as fast as the client reads. */
import type { Bytes } from "../../bytes/bytes.ts";
import type { ReplySink } from "./exchange.ts";

export class SinkWriter {
  readonly #sink: ReplySink;
  #closed = false;
  #wake: (() => void) | null = null;
  #listener: (() => void) | null = null;

  constructor(sink: ReplySink) {
    this.#sink = sink;
    sink.onClose(() => {
      this.#closed = true;
      this.#wake?.();
      this.#listener?.();
    });
  }

  get isClosed(): boolean {
    return this.#closed;
  }

  /** Sets the only listener, which is called when the client disconnects or the reply ends. */
  onClose(listener: () => void): void {
    this.#listener = listener;
    if (this.#closed) listener();
  }

  /** Resolves when the client is ready for more or has disconnected. Wait for it before the next call. */
  async write(text: Bytes): Promise<void> {
    if (!this.#closed && !this.#sink.write(text)) await this.drained();
  }

  /** Writes all chunks and ends the reply. Always reads the first chunk, so that a generator runs its cleanup. */
  async writeAll(chunks: AsyncIterable<Bytes> | Iterable<Bytes>): Promise<void> {
    for await (const chunk of chunks) {
      await this.write(chunk);
      if (this.#closed) return;
    }
    this.end();
  }

  /** Resolves when the sink has drained, or the client has disconnected. */
  async drained(): Promise<void> {
    await new Promise<void>((resolve) => {
      this.#wake = resolve;
      if (this.#closed) resolve();
      else this.#sink.onDrain(resolve);
    });
    this.#wake = null;
  }

  /** Does nothing on a closed stream. */
  end(): void {
    if (!this.#closed) this.#sink.end();
  }
}
