/**
 * Lets one tab poll on behalf of all. Browsers allow six HTTP/1.1 connections per server across all tabs, so twenty tabs that poll a slow
 * server every second would prevent further tabs from loading.
 *
 * The oldest tab polls and broadcasts the results. If it stops, because it is closed, hidden or gets no responses, each other tab polls
 * until it receives a result from an older one.
 */

/** A tab polls by itself after this long without a broadcast. Longer than the polling interval plus the request time. */
const SILENCE_MS = 3_000;

interface Broadcast<T> {
  /** When the sending tab was opened. */
  readonly openedMs: number;
  readonly value: T;
}

export class SharedPoll<T> {
  readonly #openedMs: number;
  #name: string | undefined;
  #channel: BroadcastChannel | undefined;
  #receivedMs = -Infinity;
  /** The last unconsumed broadcast of another tab. */
  #broadcast: Broadcast<T> | undefined;
  #onBroadcast = (): void => {};

  /** @param openedMs when this tab was opened */
  constructor(openedMs = performance.timeOrigin) {
    this.#openedMs = openedMs;
  }

  /**
   * Returns the next result of an older tab, or else sends the request.
   * @param name of the BroadcastChannel. It is never transmitted, so it may contain a secret that the tabs share
   * @param request its result must support structured cloning
   */
  async get(name: string, request: (signal: AbortSignal) => Promise<T>, signal: AbortSignal): Promise<T> {
    this.#join(name);
    if (this.#broadcast === undefined) await this.#nextBroadcast();
    signal.throwIfAborted();
    const received = this.#broadcast;
    this.#broadcast = undefined;
    if (received !== undefined && performance.now() - this.#receivedMs < SILENCE_MS) return received.value;
    const value = await request(signal);
    if (this.#name === name) this.#channel?.postMessage({ openedMs: this.#openedMs, value } satisfies Broadcast<T>);
    return value;
  }

  /** Leaves the channel. */
  close(): void {
    this.#channel?.close();
    this.#channel = this.#name = this.#broadcast = undefined;
    this.#receivedMs = -Infinity;
  }

  #join(name: string): void {
    if (this.#name === name) return;
    this.close();
    this.#name = name;
    this.#channel = new BroadcastChannel(name);
    this.#channel.onmessage = ({ data }: MessageEvent<Broadcast<T>>) => {
      if (data.openedMs >= this.#openedMs) return;
      this.#broadcast = data;
      this.#receivedMs = performance.now();
      this.#onBroadcast();
    };
  }

  /** Waits for a broadcast from an older tab, or for the timeout. */
  async #nextBroadcast(): Promise<void> {
    const leftMs = this.#receivedMs + SILENCE_MS - performance.now();
    if (leftMs <= 0) return;
    await new Promise<void>((resolve) => {
      const timer = setTimeout(resolve, leftMs);
      this.#onBroadcast = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  }
}
