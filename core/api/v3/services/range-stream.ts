/**
 * Replies of `RangeStream`: a range's keys in batches, with backpressure. The revision stays pinned, so that the batches are consistent.
 */
import type { RangeResult } from "../../../store/command.ts";
import { BufferedKeys, LongRange } from "../../../store/mvcc/long-range.ts";
import { HOLD_MS_MAX, type SlicingHost } from "../../sliced-reply.ts";
import type { RangeResponseMessage, RangeStreamResponseMessage, ResponseHeader } from "../codec/messages.ts";

interface Opened {
  readonly header: ResponseHeader;
  readonly found: RangeResult | LongRange;
}

const part = (rangeResponse: RangeResponseMessage): RangeStreamResponseMessage => ({ rangeResponse });

/**
 * @param open called once, when the client starts reading
 * @throws QuorateError while iterating: the errors of `open`, and compacted if the client is so slow that the revision was released
 */
export async function* rangeParts(
  open: () => Promise<Opened>,
  { scheduler, every }: SlicingHost,
): AsyncGenerator<RangeStreamResponseMessage, void, void> {
  const { header, found } = await open();
  const keys = found instanceof LongRange ? found : new BufferedKeys(found.kvs);
  const letGo = every(HOLD_MS_MAX, () => keys.release());
  try {
    for (const _ of keys.prepare(() => 0)) await scheduler.pause();
    // The last message has extra fields, so each batch is held back until it is known whether another follows.
    let next: RangeResponseMessage["kvs"] = [];
    for (const slice of keys.slices()) {
      if (slice.length > 0) {
        if (next.length > 0) yield part({ header: null, kvs: next, more: false, count: 0 });
        next = slice;
      }
      await scheduler.pause();
    }
    yield part({ header, kvs: next, more: found.more, count: found.count });
  } finally {
    letGo();
    keys.release();
  }
}
