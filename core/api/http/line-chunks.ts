/**
 * Sends each line of a stream as one HTTP/1 chunk, as etcd's gateway does. Clients such as etcd3gw parse every chunk as one JSON value, and
 * stop at the first that is not.
 */
import { type Bytes, EMPTY } from "../../bytes/bytes.ts";
import type { ReplySink } from "./exchange.ts";

/** A host that does the framing needs a line in one piece. Longer ones stay in parts, because each stream would hold a copy. */
const JOINED_BYTES_MAX = 4 * 1024 * 1024;

/** The streams of a round usually write the same text, and then share its framed copy. */
let last = { text: EMPTY, framed: "" };

const sizeLine = (bytes: number): string => `${bytes.toString(16)}\r\n`;

function linesIn(text: Bytes): Bytes[] {
  const lines: Bytes[] = [];
  for (let from = 0, to = 0; from < text.length; from = to) {
    to = text.indexOf("\n", from) + 1 || text.length;
    lines.push(text.slice(from, to) as Bytes);
  }
  return lines;
}

function framedLines(text: Bytes): string {
  if (text === last.text) return last.framed;
  const chunks = linesIn(text).map((line) => `${sizeLine(line.length)}${line}\r\n`);
  last = { text, framed: chunks.join("") };
  return last.framed;
}

/** The chunked encoding of one reply. A write can have many chunks, and a chunk can take many writes. */
export class LineFramer {
  /** Bytes that the current chunk still lacks. */
  #missing = 0;

  /** Whether the body cannot be ended now. */
  get isInChunk(): boolean {
    return this.#missing > 0;
  }

  /** Takes the arguments of `ReplySink.write`. */
  frame(text: Bytes, lineBytes?: number): string {
    if (lineBytes !== undefined) {
      this.#missing = lineBytes;
      return sizeLine(lineBytes) + this.frame(text);
    }
    const missing = this.#missing;
    if (missing === 0) return framedLines(text);
    this.#missing = Math.max(0, missing - text.length);
    return this.isInChunk ? text : `${text.slice(0, missing)}\r\n${framedLines(text.slice(missing) as Bytes)}`;
  }
}

/** For a host that makes a chunk of each write. Returns a sink that writes every line on its own. */
export function writingLines(sink: ReplySink): ReplySink {
  let begun = EMPTY;
  let missing = 0;
  return {
    write(text, lineBytes) {
      if (lineBytes !== undefined && lineBytes <= JOINED_BYTES_MAX) missing = lineBytes;
      missing = Math.max(0, missing - text.length);
      begun = (begun + text) as Bytes;
      if (missing > 0) return true;
      const lines = linesIn(begun);
      begun = EMPTY;
      return lines.map((line) => sink.write(line)).at(-1) ?? true;
    },
    onDrain: (resume) => sink.onDrain(resume),
    onClose: (closed) => sink.onClose(closed),
    end: () => sink.end(),
  };
}
