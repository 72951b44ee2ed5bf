/** Reads the messages of a streaming request as they arrive. They are consecutive JSON values, with or without white space between them. */
import { type Bytes, EMPTY, fromUint8Array } from "../../../bytes/bytes.ts";
import { appendChunk, joinBytes } from "../../../bytes/chunks.ts";
import { errBadJson, errRequestTooLarge, errTooManyRequests } from "../../../errors.ts";
import { Reservation, type MemoryBudget } from "../../../flow/memory-budget.ts";
import type { JsonDecoder } from "../codec/json-codec.ts";
import { JsonScanner } from "../../../json/json-scanner.ts";

/**
 * @param bytesMax maximum size of a message
 * @param budget limits the memory of incomplete messages
 * @throws QuorateError badJson, also if the stream ends within a message; requestTooLarge, tooManyRequests
 */
export async function* jsonMessages<T>(
  chunks: AsyncIterable<Uint8Array>,
  decode: JsonDecoder<T>,
  bytesMax: number,
  budget?: MemoryBudget,
): AsyncGenerator<T, void, void> {
  /** The incomplete message so far. */
  const buffered: Bytes[] = [];
  const reservation = new Reservation(budget);
  let scanner = new JsonScanner();
  /** Release the reservation before each yield, because the consumer may never resume the generator. */
  const take = (last: Bytes): Bytes => {
    reservation.release();
    return joinBytes([...buffered.splice(0), last]);
  };
  try {
    for await (const chunk of chunks) {
      let text = fromUint8Array(chunk);
      for (;;) {
        const end = scanner.scan(text, 0);
        if (end === "failed") throw errBadJson(scanner.error);
        if (end === "more") break;
        yield decode(take(text.slice(0, end) as Bytes));
        text = text.slice(end) as Bytes;
        scanner = new JsonScanner();
      }
      if (reservation.bytes + text.length > bytesMax) throw errRequestTooLarge();
      if (!scanner.started) continue;
      if (!reservation.tryGrow(text.length)) throw errTooManyRequests();
      appendChunk(buffered, text, joinBytes);
    }
    if (scanner.finish()) yield decode(take(EMPTY));
    else if (scanner.started) throw errBadJson(scanner.error === "" ? "unexpected EOF" : scanner.error);
  } finally {
    reservation.release();
  }
}
