/** The requests, streams and WebSockets that are open in one namespace or server, so that they can be ended with it. */
import type { QuorateError } from "../../errors.ts";
import type { Eventually } from "../../flow/eventually.ts";
import { overlay } from "../../overlay.ts";
import type { ApiReply, ApiRequest, Handler, ReplySink } from "./exchange.ts";
import { errorReply } from "./pages.ts";
import type { TextSocket } from "./text-socket.ts";

/** RFC 6455 section 7.4.1. */
const GOING_AWAY = 1001;

type End = (why: QuorateError) => void;

export class OpenRequests {
  readonly #open = new Set<End>();
  /** Number of handlers that are running. Only those that wait are also in `#open`. */
  #running = 0;
  #why: QuorateError | undefined;

  get isIdle(): boolean {
    return this.#running === 0 && this.#open.size === 0;
  }

  /**
   * Registers something that is open.
   * @param end called once when the namespace ends, or at once if it has ended
   * @returns a function to call when it is over
   */
  add(end: End): () => void {
    if (this.#why === undefined) this.#open.add(end);
    else end(this.#why);
    return () => void this.#open.delete(end);
  }

  /** Ends all waits, streams and WebSockets, and refuses later requests. Other requests complete by themselves. */
  end(why: QuorateError): void {
    this.#why = why;
    for (const end of this.#open) end(why);
    this.#open.clear();
  }

  /** Runs a handler, and registers the request until its reply is complete. */
  run(request: ApiRequest, handle: Handler): Eventually<ApiReply> {
    if (this.#why !== undefined) return errorReply(request.path, this.#why);
    const waits: End[] = [];
    let isRunning = true;
    const { onHangUp } = request;
    request.onHangUp = (listener) => {
      if (this.#why !== undefined) return listener(this.#why);
      let hasEnded = false;
      const end = (why?: QuorateError): void => {
        if (hasEnded) return;
        hasEnded = true;
        listener(why);
      };
      if (isRunning) {
        waits.push(end);
        this.#open.add(end);
      }
      onHangUp?.call(request, end);
    };
    const finish = (): void => {
      isRunning = false;
      this.#running--;
      for (const end of waits) this.#open.delete(end);
    };
    const replied = (reply: ApiReply): ApiReply => (finish(), this.#following(reply));
    const failed = (error: unknown): never => {
      finish();
      throw error;
    };
    this.#running++;
    try {
      const reply = handle(request);
      return reply instanceof Promise ? reply.then(replied, failed) : replied(reply);
    } catch (error) {
      return failed(error);
    }
  }

  /** Registers the stream or the WebSocket of a reply when that begins. */
  #following(reply: ApiReply): ApiReply {
    const { body, onSocket } = reply;
    if (onSocket !== undefined) return { ...reply, onSocket: (socket) => onSocket(this.#socket(socket)) };
    return typeof body === "function" ? { ...reply, body: (sink) => body(this.#sink(sink)) } : reply;
  }

  #sink(sink: ReplySink): ReplySink {
    const { onClose, isClosed } = this.#untilClosed(sink, () => sink.end());
    return {
      write: (chunk, lineBytes) => !isClosed() && sink.write(chunk, lineBytes),
      onDrain: (resume) => sink.onDrain(resume),
      onClose,
      end: () => void (isClosed() || sink.end()),
      closeIfUnacknowledged: (timeoutMs) => sink.closeIfUnacknowledged?.(timeoutMs),
    };
  }

  #socket(socket: TextSocket): TextSocket {
    const { onClose } = this.#untilClosed(socket, ({ message }) => socket.close(GOING_AWAY, message));
    return overlay(socket, { onClose });
  }

  /** Its owner learns of the end at once, because a client that does not read could delay the transport's report forever. */
  #untilClosed(stream: Pick<ReplySink, "onClose">, close: End): Pick<ReplySink, "onClose"> & { readonly isClosed: () => boolean } {
    let listener: (() => void) | undefined;
    let isClosed = false;
    const closed = (): void => {
      if (isClosed) return;
      isClosed = true;
      listener?.();
    };
    const over = this.add((why) => {
      close(why);
      closed();
    });
    stream.onClose(() => {
      over();
      closed();
    });
    return { onClose: (next) => (isClosed ? queueMicrotask(next) : void (listener = next)), isClosed: () => isClosed };
  }
}
