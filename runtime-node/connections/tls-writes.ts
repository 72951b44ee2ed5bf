/**
 * Limits the memory that TLS connections keep after large writes. Node encrypts a write as a whole, into a buffer that stays with the connection
 * until it is closed (`NodeBIO` in src/crypto/crypto_bio.cc). So a thousand clients that once have read a megabyte would cost a gigabyte.
 * When the limit is reached, further connections write in slices. Each takes a turn of the event loop, which is why not all of them do.
 */
import { Buffer } from "node:buffer";
import type { Socket } from "node:net";

/** Fits into a record and into the buffers that every connection has. */
export const SLICE_BYTES = 16_000;

type Done = (error?: Error | null) => void;
interface Write {
  readonly chunk: string | Uint8Array;
  readonly encoding: BufferEncoding;
}

/** The writes of all TLS connections of a member. */
export class TlsWrites {
  readonly #bytesMax: number;
  #bytes = 0;
  /** The longest write of each connection that has had one above `SLICE_BYTES`. */
  readonly #longest = new WeakMap<Socket, number>();
  /** Replace those of the sockets. They are shared, since closures would take memory for each connection. */
  readonly #methods = slicing((socket, bytes) => this.#widen(socket, bytes));

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** What the connections keep. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Limits the writes of a socket from now on. */
  watch(socket: Socket): void {
    Object.assign(socket, this.#methods);
  }

  /** @returns how much the socket may write at once; less than `bytes` if there is no room for them */
  #widen(socket: Socket, bytes: number): number {
    const longest = this.#longest.get(socket) ?? 0;
    if (bytes <= longest || this.#bytes + bytes - longest > this.#bytesMax) return Math.max(longest, SLICE_BYTES);
    if (longest === 0) socket.once("close", () => (this.#bytes -= this.#longest.get(socket)!));
    this.#bytes += bytes - longest;
    this.#longest.set(socket, bytes);
    return bytes;
  }
}

function slicing(widen: (socket: Socket, bytes: number) => number): Pick<Socket, "_write" | "_writev"> {
  const usual = (socket: Socket): Socket => Object.getPrototypeOf(socket) as Socket;
  /** @returns false if they can be written as they are */
  const inSlices = (socket: Socket, writes: readonly Write[], done: Done): boolean => {
    const bytes = writes.reduce((sum, { chunk }) => sum + chunk.length, 0);
    const sliceBytes = bytes <= SLICE_BYTES ? bytes : widen(socket, bytes);
    if (bytes <= sliceBytes) return false;
    const all = Buffer.concat(writes.map(({ chunk, encoding }) => (typeof chunk === "string" ? Buffer.from(chunk, encoding) : chunk)));
    const writeFrom = (at: number): void =>
      usual(socket)._write.call(socket, all.subarray(at, at + sliceBytes), "buffer" as BufferEncoding, (error) =>
        error || at + sliceBytes >= all.length ? done(error) : writeFrom(at + sliceBytes),
      );
    writeFrom(0);
    return true;
  };
  return {
    _write(this: Socket, chunk: Write["chunk"], encoding: BufferEncoding, done: Done): void {
      if (!inSlices(this, [{ chunk, encoding }], done)) usual(this)._write.call(this, chunk, encoding, done);
    },
    _writev(this: Socket, writes: Write[], done: Done): void {
      if (!inSlices(this, writes, done)) usual(this)._writev!.call(this, writes, done);
    },
  };
}
