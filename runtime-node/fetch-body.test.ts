/** How the core reads a body with Node's `Request`. */
import { setImmediate as nextIteration } from "node:timers/promises";
import { expect, test } from "vitest";
import { readBody } from "../core/api/http/exchange-fetch.ts";
import { collectGarbage } from "./process/memory-poller.ts";

test("body chunks are not retained, since even a one-byte chunk costs a hundred bytes", async () => {
  const bytes = 100;
  let sender!: ReadableStreamDefaultController<Uint8Array>;
  const body = new ReadableStream<Uint8Array>({ start: (controller) => void (sender = controller) });
  const init = { method: "PUT", headers: { "content-length": String(bytes) }, body, duplex: "half" } as RequestInit;
  const read = readBody(new Request("http://127.0.0.1/", init), bytes);
  const sent = Array.from({ length: bytes }, () => {
    const chunk = Uint8Array.of(120);
    sender.enqueue(chunk);
    return new WeakRef(chunk);
  });
  await nextIteration();
  collectGarbage();
  expect(sent.filter((chunk) => chunk.deref() !== undefined).length).toBeLessThan(5);
  sender.close();
  expect(await read).toBe("x".repeat(bytes));
});
