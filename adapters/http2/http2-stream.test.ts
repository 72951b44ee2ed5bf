import { expect, test } from "vitest";
import { ascii } from "../../core/bytes/bytes.ts";
import type { RequestHead } from "./header-field.ts";
import { Http2Stream, type StreamOwner } from "./http2-stream.ts";

/** A stream on a blocked connection, so that the test decides when a frame is sent. */
function blocked(frameBytesMax: number) {
  const seen = { unsent: 0, frames: [] as string[] };
  const owner = {
    window: 1_000,
    frameBytesMax,
    isClear: false,
    queue: () => {},
    removed: () => {},
    countUnsent: (bytes: number) => (seen.unsent += bytes),
    putData: (_id: number, data: string) => seen.frames.push(data),
  };
  return { seen, stream: new Http2Stream(1, {} as RequestHead, owner as unknown as StreamOwner, 1_000) };
}

test.each([1, 2, 3, 4, 5, 100])("buffered writes are sent in order, in full frames of %d bytes", (size) => {
  const { seen, stream } = blocked(size);
  for (const text of ["abc", "", "de", "fghi"]) stream.write(ascii(text));
  while (stream.sendFrame());
  expect(seen).toEqual({ unsent: 0, frames: "abcdefghi".match(new RegExp(`.{1,${size}}`, "g")) });
});

test("unsent data is released when the stream closes", () => {
  const { seen, stream } = blocked(2);
  for (const text of ["abc", "defg"]) stream.write(ascii(text));
  stream.sendFrame();
  stream.abandon();
  expect(seen).toEqual({ unsent: 0, frames: ["ab"] });
});
