/** Estimates the memory that Node's HTTP server holds for a connection outside its socket, for connection-buffers.ts. */
import type { Buffer } from "node:buffer";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { BufferHolder } from "./connection-buffers.ts";

/** Approximate size of the objects of a pipelined request. */
const QUEUED_BYTES = 4 * 1024;

/** Follows the requests of one connection. */
export class ServerBuffers implements BufferHolder {
  /** Set while the body of the latest request arrives. */
  #request: IncomingMessage | null = null;
  /** Bytes and chunks received since the last request. */
  #headBytes = 0;
  #chunks = 0;
  /** The parser copies a head that spans chunks, and retains that buffer. */
  #copiedBytes = 0;
  /** Responses to pipelined requests, which are fully buffered until the earlier ones are sent. */
  #queued: Set<ServerResponse> | null = null;

  get retainedBytes(): number {
    let bytes = Math.max(this.#headBytes, this.#copiedBytes) + (this.#request?.readableLength ?? 0);
    if (this.#queued !== null) for (const response of this.#queued) bytes += QUEUED_BYTES + response.writableLength;
    return bytes;
  }

  /** Call this before the parser gets a chunk. */
  readonly arrives = ({ length }: Buffer): void => {
    if (this.#request?.complete === false) return;
    this.#request = null;
    this.#headBytes += length;
    this.#chunks++;
  };

  /** The head of a request is complete. */
  began(request: IncomingMessage, response: ServerResponse): void {
    if (this.#chunks > 1) this.#copiedBytes = Math.max(this.#copiedBytes, headBytesOf(request));
    this.#headBytes = this.#chunks = 0;
    this.#request = request;
    // An idle connection must not keep its last request.
    request.once("close", () => void (this.#request === request && (this.#request = null)));
    if (response.socket !== null) return;
    (this.#queued ??= new Set()).add(response);
    response.once("socket", () => this.#queued!.delete(response));
  }
}

/** The length of the target and the headers of a request. */
export function headBytesOf({ url = "", rawHeaders }: IncomingMessage): number {
  return rawHeaders.reduce((sum, { length }) => sum + length, url.length);
}
