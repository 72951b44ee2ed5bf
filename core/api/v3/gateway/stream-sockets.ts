/**
 * WebSockets on the routes of the gateway, as etcd's gateway has them: each message of the client is a request, and each message of
 * the server is one line of the reply. So browsers can send further requests, to create and cancel several watches. A method
 * that takes one request gets the first message.
 * Source: https://github.com/tmc/grpc-websocket-proxy, which etcd uses.
 */
import { type Bytes, fromUint8Array, toUint8Array } from "../../../bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../../../bytes/utf8.ts";
import type { ApiRequest, ReplySink } from "../../http/exchange.ts";
import type { RouteTable, TableRoute } from "../../http/route-table.ts";
import { SinkWriter } from "../../http/sink-writer.ts";
import type { TextSocket } from "../../http/text-socket.ts";
import { Cancellation } from "../services/cancellation.ts";

/** Close codes of RFC 6455 section 7.4.1. */
const NORMAL = 1000;
const INTERNAL_ERROR = 1011;
/** Reading from the client pauses while more characters than this are queued. */
const WAITING_CHARS_MAX = 64 * 1024;
/** A longer line is sent in parts, as fast as the client reads. */
const PART_BYTES = 64 * 1024;
/** Browsers cannot send headers, so they send their token as a subprotocol. */
const TOKEN = /^Bearer, *(\S+)$/;

type OnError = (error: unknown, request: Pick<ApiRequest, "method" | "path" | "source">) => void;

export class StreamSockets {
  readonly #table: RouteTable;
  readonly #onError: OnError;

  /** @param onError called with an error that a handler threw */
  constructor(table: RouteTable, onError: OnError) {
    this.#table = table;
    this.#onError = onError;
  }

  isAt(path: string): boolean {
    return this.#routeAt(path) !== undefined;
  }

  #routeAt(path: string): TableRoute | undefined {
    const route = /^\/v3(?:beta)?\//.test(path) ? this.#table.find("POST", path) : undefined;
    return route?.path === path ? route : undefined; // not the catch-all route
  }

  /** The client is only refused after the socket is open, with a reply like any other. */
  async open(request: ApiRequest): Promise<(socket: TextSocket) => void> {
    const route = this.#routeAt(request.path)!;
    return (socket) => {
      serve(route, request, socket).catch((error: unknown) => {
        this.#onError(error, request);
        socket.close(INTERNAL_ERROR, "internal error");
      });
    };
  }
}

async function serve(route: TableRoute, request: ApiRequest, socket: TextSocket): Promise<void> {
  const header = (name: string): string | undefined => {
    const token = name === "authorization" ? TOKEN.exec(request.header("sec-websocket-protocol") ?? "")?.[1] : undefined;
    return token ?? request.header(name);
  };
  const sink = new LineSink(socket);
  const gone = new Cancellation();
  const chunks = messagesOf(socket, () => {
    sink.closed();
    gone.cancel();
  });
  const given = route.kind === "stream" ? { chunks } : await firstOf(chunks);
  if (given === undefined) return;
  const onHangUp = (listener: () => void): void => void gone.onCancel(listener);
  const { body } = await route.handle({ ...request, header, method: "POST", onHangUp, isGone: () => gone.isCanceled, ...given });
  if (typeof body === "function") return body(sink);
  const writer = new SinkWriter(sink);
  for await (const chunk of typeof body === "string" ? [body] : body) {
    if (writer.isClosed) return;
    await writer.write(chunk);
  }
  writer.end();
}

/** Waits for the first message, and discards the rest. @returns undefined if the client disconnects first */
async function firstOf(messages: AsyncGenerator<Uint8Array, void, void>): Promise<Pick<ApiRequest, "body"> | undefined> {
  const { done, value } = await messages.next();
  void (async () => {
    for await (const _ of messages); // unread messages would prevent detecting a disconnect
  })();
  return done ? undefined : { body: fromUint8Array(value) };
}

/** Each message is one request, whether or not it ends with a line break. */
async function* messagesOf(socket: TextSocket, closed: () => void): AsyncGenerator<Uint8Array, void, void> {
  let waiting: Uint8Array[] = [];
  let waitingChars = 0;
  let [isOver, isHeld, wake] = [false, false, (): void => {}];
  const hold = (next: boolean): void => {
    if (next !== isHeld) socket.hold?.((isHeld = next));
  };
  socket.onMessage((text) => {
    waiting.push(toUint8Array(utf8Encode(`${text}\n`)));
    waitingChars += text.length;
    if (waitingChars > WAITING_CHARS_MAX) hold(true);
    wake();
  });
  socket.onClose(() => {
    isOver = true;
    wake();
    closed();
  });
  for (;;) {
    const all = waiting;
    [waiting, waitingChars] = [[], 0];
    yield* all;
    if (isOver) return;
    if (waiting.length === 0) hold(false);
    if (waiting.length === 0) await new Promise<void>((resolve) => (wake = resolve));
  }
}

class LineSink implements ReplySink {
  readonly #socket: TextSocket;
  #isOpen = true;
  /** The unsent text of the current line, and whether part of the line was already sent. */
  #partial = "";
  #isInParts = false;
  /** Number of sends blocked by backpressure. */
  #unsent = 0;
  #onDrain: (() => void) | null = null;
  #onClose: (() => void) | null = null;

  constructor(socket: TextSocket) {
    this.#socket = socket;
  }

  write(chunk: Bytes): boolean {
    if (!this.#isOpen) return false;
    const lines = chunk.split("\n");
    const rest = lines.pop()!;
    for (const line of lines) this.#endLine(line);
    this.#partial += rest;
    // A part must not end within a character.
    if (this.#partial.length >= PART_BYTES && this.#socket.sendPart !== undefined && rest.charCodeAt(rest.length - 1) < 0x80) {
      this.#count(this.#socket.sendPart(utf8Decode(this.#partial as Bytes), false));
      [this.#partial, this.#isInParts] = ["", true];
    }
    return this.#unsent === 0;
  }

  #endLine(last: string): void {
    const text = utf8Decode((this.#partial + last) as Bytes);
    if (this.#isInParts) this.#count(this.#socket.sendPart!(text, true));
    else if (text !== "") this.#count(this.#socket.send(text));
    [this.#partial, this.#isInParts] = ["", false];
  }

  #count(sending: Promise<void>): void {
    this.#unsent++;
    void sending.then(() => {
      if (--this.#unsent > 0) return;
      const resume = this.#onDrain;
      this.#onDrain = null;
      resume?.();
    });
  }

  onDrain(resume: () => void): void {
    if (this.#unsent === 0) queueMicrotask(resume);
    else this.#onDrain = resume;
  }

  onClose(closed: () => void): void {
    if (this.#isOpen) this.#onClose = closed;
    else queueMicrotask(closed);
  }

  end(): void {
    this.#endLine("");
    this.#socket.close(NORMAL, "");
    this.closed();
  }

  closed(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#onClose?.();
  }
}
