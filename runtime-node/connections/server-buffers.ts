/** What Node's HTTP server keeps for a connection besides the buffers of its socket, for connection-buffers.ts. */
import type { Buffer } from "node:buffer";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Keeper } from "./connection-buffers.ts";

/** What the objects of a pipelined request take. */
const QUEUED_BYTES = 4 * 1024;

/** Follows the requests of one connection. */
export class ServerBuffers implements Keeper {
  /** Set while the body of the latest request arrives. */
  #request: IncomingMessage | null = null;
  /** What has arrived since the last request, and in how many pieces. */
  #headBytes = 0;
  #pieces = 0;
  /** The parser copies a head that comes in pieces, and keeps the memory for later ones. */
  #copiedBytes = 0;
  /** Replies to pipelined requests, which are kept whole until those before them are sent. */
  #queued: Set<ServerResponse> | null = null;

  get keptBytes(): number {
    let bytes = Math.max(this.#headBytes, this.#copiedBytes) + (this.#request?.readableLength ?? 0);
    if (this.#queued !== null) for (const response of this.#queued) bytes += QUEUED_BYTES + response.writableLength;
    return bytes;
  }

  /** Call this before the parser gets a piece. */
  readonly arrives = ({ length }: Buffer): void => {
    if (this.#request?.complete === false) return;
    this.#request = null;
    this.#headBytes += length;
    this.#pieces++;
  };

  /** The head of a request is complete. */
  began(request: IncomingMessage, response: ServerResponse): void {
    if (this.#pieces > 1) this.#copiedBytes = Math.max(this.#copiedBytes, headBytesOf(request));
    this.#headBytes = this.#pieces = 0;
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
