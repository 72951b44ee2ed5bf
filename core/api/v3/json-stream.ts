/** Reads the messages of a streaming request as they arrive. They are consecutive JSON values, with or without white space between them. */
import { type Bytes, fromUint8Array } from "../../bytes/bytes.ts";
import { addPiece, joinBytes } from "../../bytes/pieces.ts";
import { errBadJson, errRequestTooLarge } from "../../errors.ts";
import type { JsonDecoder } from "./json-codec.ts";
import { JsonScanner } from "../../json/json-scanner.ts";

/** @param bytesMax maximum size of a message @throws QuorateError badJson, also if the stream ends within a message; requestTooLarge */
export async function* jsonMessages<T>(
  chunks: AsyncIterable<Uint8Array>,
  decode: JsonDecoder<T>,
  bytesMax: number,
): AsyncGenerator<T, void, void> {
  /** The beginning of a message. */
  let [pieces, bytes]: [Bytes[], number] = [[], 0];
  let scanner = new JsonScanner();
  for await (const chunk of chunks) {
    let text = fromUint8Array(chunk);
    for (;;) {
      const end = scanner.scan(text, 0);
      if (end === "failed") throw errBadJson(scanner.error);
      if (end === "more") break;
      yield decode(joinBytes([...pieces, text.slice(0, end) as Bytes]));
      text = text.slice(end) as Bytes;
      [pieces, bytes] = [[], 0];
      scanner = new JsonScanner();
    }
    if ((bytes += text.length) > bytesMax) throw errRequestTooLarge();
    addPiece(pieces, text, joinBytes);
  }
  if (scanner.finish()) yield decode(joinBytes(pieces));
  else if (scanner.started) throw errBadJson(scanner.error === "" ? "unexpected EOF" : scanner.error);
}
