/** WebSockets that a host program's server accepts for a mounted store, through Hono's WebSocket helper. */
import type { Context } from "hono";
import type { WSContext, WSEvents } from "hono/ws";
import type { TextSocket } from "../core/api/http/text-socket.ts";
import { sleepMs } from "./timing.ts";

/** `upgradeWebSocket` from Hono's adapter for the runtime, such as `@hono/node-server`. */
export type WebSocketHelper = (createEvents: () => WSEvents) => (context: Context, next: () => Promise<void>) => Promise<Response | void>;

/** Limits one message from a client, and what a client may send while the store does not read. */
const MESSAGE_CHARS_MAX = 64 * 1024;
const UNREAD_CHARS_MAX = 1024 * 1024;
/** Above this many unsent bytes, sending waits. The standard WebSocket API has no drain event, so the amount is polled. */
const BUFFERED_BYTES_MAX = 256 * 1024;
const DRAIN_POLL_MS = 20;
const OPEN = 1;
/** Close codes of RFC 6455 section 7.4.1. */
const GOING_AWAY = 1001;
const TOO_BIG = 1009;

export class HostSockets {
  readonly #helper: WebSocketHelper;
  readonly #open = new Set<TextSocket>();
  #isClosed = false;

  constructor(helper: WebSocketHelper) {
    this.#helper = helper;
  }

  /** Accepts the upgrade. @returns the response that the host's server expects for it */
  async upgrade(context: Context, onSocket: (socket: TextSocket) => void): Promise<Response> {
    let socket: HostSocket | undefined;
    const events: WSEvents = {
      onOpen: (_, ws) => {
        this.#open.add((socket = new HostSocket(ws)));
        if (this.#isClosed) this.close();
        else onSocket(socket);
      },
      onMessage: ({ data }) => socket?.receive(typeof data === "string" ? data : ""),
      onClose: () => {
        if (socket !== undefined && this.#open.delete(socket)) socket.closed();
      },
    };
    const response = await this.#helper(() => events)(context, async () => {});
    return response ?? context.text("the server did not accept the WebSocket upgrade\n", 400);
  }

  /** Closes all sockets with the code that tells clients to reconnect elsewhere. */
  close(): void {
    this.#isClosed = true;
    for (const socket of this.#open) socket.close(GOING_AWAY, "the server is shutting down");
  }
}

class HostSocket implements TextSocket {
  readonly #ws: WSContext;
  #onMessage: ((text: string) => void) | undefined;
  #onClose: (() => void) | undefined;
  #drained: Promise<void> | undefined;
  /** Received since the store asked for a pause, which Hono's helper does not offer. Undefined while the store reads. */
  #unreadChars: number | undefined;

  constructor(ws: WSContext) {
    this.#ws = ws;
  }

  get #isFull(): boolean {
    const { bufferedAmount = 0 } = this.#ws.raw as { bufferedAmount?: number };
    return this.#ws.readyState === OPEN && bufferedAmount > BUFFERED_BYTES_MAX;
  }

  async send(text: string): Promise<void> {
    if (this.#ws.readyState === OPEN) this.#ws.send(text);
    if (this.#isFull) await (this.#drained ??= this.#drain());
  }

  async #drain(): Promise<void> {
    do await sleepMs(DRAIN_POLL_MS);
    while (this.#isFull);
    this.#drained = undefined;
  }

  hold(isHeld: boolean): void {
    this.#unreadChars = isHeld ? (this.#unreadChars ?? 0) : undefined;
  }

  receive(text: string): void {
    if (this.#ws.readyState !== OPEN) return;
    const isFlooded = this.#unreadChars !== undefined && (this.#unreadChars += text.length + 1) > UNREAD_CHARS_MAX;
    if (isFlooded || text.length > MESSAGE_CHARS_MAX) this.close(TOO_BIG, "too much data at once");
    else this.#onMessage?.(text);
  }

  close(code: number, reason: string): void {
    this.#ws.close(code, reason);
  }

  closed(): void {
    this.#onClose?.();
  }

  onMessage(listener: (text: string) => void): void {
    this.#onMessage = listener;
  }

  onClose(listener: () => void): void {
    if (this.#ws.readyState === OPEN) this.#onClose = listener;
    else listener();
  }
}
