/** What the HTTP/1 transports share: connection facts, disconnect detection and streaming replies. */
import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import type { Writable } from "node:stream";
import type { LargeRequests } from "./large-requests.ts";
import { type ApiReply, type ReplySink, addressOf } from "../../core/api/http/exchange.ts";
import type { Pipeline } from "../../core/api/http/pipeline.ts";
import type { HeaderList } from "../../core/api/http/reply-headers.ts";
import { SinkWriter } from "../../core/api/http/sink-writer.ts";
import { Exchange } from "../../core/api/http/transport.ts";
import { type Bytes, EMPTY } from "../../core/bytes/bytes.ts";
import type { MemoryBudget } from "../../core/flow/memory-budget.ts";
import type { Scheduler } from "../../core/flow/scheduler.ts";
import type { ConnectionBuffers } from "./connections/connection-buffers.ts";
import { deadPeers } from "./connections/dead-peers.ts";
import type { ServerTls } from "./acceptor.ts";
import type { ConnectionTracker } from "./connection-tracker.ts";
import { hasLeft } from "./half-closed.ts";
import type { ListenerTimes } from "./limits.ts";
import { sendsClientElsewhere } from "./reply-head.ts";

/** What the HTTP/1 transports get from their listener. */
export interface Http1Context {
  readonly pipeline: Pipeline;
  /** For incomplete bodies and messages, and for long headers. */
  readonly requestBudget: MemoryBudget;
  readonly buffers: ConnectionBuffers;
  readonly tls?: ServerTls | undefined;
  readonly tracker: ConnectionTracker;
  readonly times: ListenerTimes;
  readonly scheduler: Scheduler;
  readonly largeRequests: LargeRequests;
}

/** Where a streaming body is written. */
interface BodyOutput {
  readonly stream: Writable;
  /** Adds framing to a chunk, if the stream does not. */
  readonly frame?: (chunk: Bytes, lineBytes?: number) => string;
  /** Called once, also if the client has disconnected. */
  readonly end: () => void;
}

export abstract class Http1Exchange extends Exchange {
  readonly fields: readonly string[];
  readonly socket: Socket;
  readonly #context: Http1Context;
  /** Removes the listeners of `onHangUp`. Call it when the reply starts. */
  protected stopWatching: (() => void) | undefined;
  /** Whether the reply to a subrequest requires the connection to close after this reply. */
  protected mustClose = false;

  constructor({ method, target, fields }: RequestHead, socket: Socket, context: Http1Context) {
    super(method, target);
    this.fields = fields;
    this.socket = socket;
    this.#context = context;
  }

  get isSecure(): boolean {
    return this.#context.tls !== undefined;
  }

  get from(): string | undefined {
    return addressOf(this.socket);
  }

  get certificateName(): string | undefined {
    return this.#context.tls?.certificateNameOf(this.socket);
  }

  get requestBudget(): MemoryBudget {
    return this.#context.requestBudget;
  }

  /** A client that half-closes the connection counts as disconnected, as in etcd. */
  onHangUp(listener: () => void): void {
    const { socket, stopWatching: stopEarlier } = this;
    if (socket.destroyed || socket.readableEnded) return queueMicrotask(listener);
    const stop = (): void => void socket.off("close", hungUp).off("end", hungUp);
    const hungUp = (): void => (stop(), listener());
    this.stopWatching = () => (stop(), stopEarlier?.());
    socket.on("close", hungUp).on("end", hungUp);
  }

  isGone(): boolean {
    return this.socket.destroyed;
  }

  hasLeft(): boolean {
    return hasLeft(this.socket);
  }

  holdUnsent(bytes: number): () => void {
    return this.#context.buffers.hold(this.socket, bytes);
  }

  override onSubrequestReply(status: number, headers: HeaderList): void {
    this.mustClose ||= sendsClientElsewhere(status, headers);
  }

  abort(): void {
    this.socket.destroy();
  }

  /** Writes a body of unknown length, with backpressure. The head must have been written. */
  protected writeStream(body: Exclude<ApiReply["body"], Bytes>, output: BodyOutput): void {
    const { pipeline, tracker } = this.#context;
    const end = (): void => {
      this.stopWatching?.(); // the body may have called `onHangUp`
      output.end();
    };
    const sink = new Http1Sink(this.socket, { ...output, end }, typeof body === "function", tracker);
    if (this.method === "HEAD") sink.end();
    if (typeof body === "function") body(sink);
    else new SinkWriter(sink).writeAll(body).catch((error: unknown) => pipeline.abort(this, error));
  }
}

export interface RequestHead {
  readonly method: string;
  /** Path and query. */
  readonly target: string;
  /** Alternating lower-case names and values. */
  readonly fields: readonly string[];
}

/** The head of a request that `node:http` has parsed. */
export function headOf({ method, url, rawHeaders }: IncomingMessage): RequestHead {
  return { method: method!, target: url!, fields: rawHeaders.map((text, at) => (at % 2 === 0 ? text.toLowerCase() : text)) };
}

class Http1Sink implements ReplySink {
  readonly #socket: Socket;
  readonly #output: BodyOutput;
  readonly #tracker: ConnectionTracker;
  #isOpen = true;
  #onClose: (() => void) | undefined;
  #stopMonitoring: (() => void) | undefined;
  readonly #disconnect = (): void => {
    if (this.#isOpen) this.#socket.destroy();
    this.end();
  };

  /** @param isEndless whether the stream ends at shutdown and when the client half-closes the connection */
  constructor(socket: Socket, output: BodyOutput, isEndless: boolean, tracker: ConnectionTracker) {
    this.#socket = socket;
    this.#output = output;
    this.#tracker = tracker;
    socket.on("close", this.#disconnect);
    if (isEndless) {
      socket.on("end", this.#disconnect);
      tracker.addStream(this);
    }
    if (socket.destroyed || (isEndless && socket.readableEnded)) queueMicrotask(this.#disconnect);
  }

  write(chunk: Bytes, lineBytes?: number): boolean {
    const { stream, frame } = this.#output;
    if (!this.#isOpen || this.#socket.destroyed) return false;
    return chunk === EMPTY || stream.write(frame?.(chunk, lineBytes) ?? chunk, "latin1"); // an empty chunk would end the body
  }

  onDrain(resume: () => void): void {
    this.#output.stream.once("drain", resume);
  }

  closeIfUnacknowledged(timeoutMs: number): void {
    if (this.#isOpen) this.#stopMonitoring = deadPeers.monitor(this.#socket, timeoutMs);
  }

  onClose(closed: () => void): void {
    if (this.#isOpen) this.#onClose = closed;
    else queueMicrotask(closed);
  }

  end(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#socket.off("close", this.#disconnect).off("end", this.#disconnect);
    this.#tracker.removeStream(this);
    this.#stopMonitoring?.();
    this.#output.end();
    this.#onClose?.();
  }
}
