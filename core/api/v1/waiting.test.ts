import { expect, test } from "vitest";
import type { Bytes } from "../../bytes/bytes.ts";
import type { ReplySink } from "../exchange.ts";
import { EventShare } from "./event-share.ts";
import { eventStream } from "./waiting.ts";
import type { V1Services } from "./services.ts";

test("sends a comment every 15 s on an idle stream, together with other streams, until the client disconnects", async () => {
  let now = 5_300;
  let due: { readonly ms: number; readonly act: () => void } | null = null;
  const share = new EventShare(() => Promise.resolve());
  const services = {
    shares: { events: share },
    after: (ms: number, act: () => void) => {
      due = { ms, act };
      return () => (due = null);
    },
    monotonicMs: () => now,
    onInternalError: (error: unknown) => expect(error).toBeUndefined(),
  } as unknown as V1Services;
  const written: Bytes[] = [];
  let hangUp = (): void => {};
  let begun = (): void => {};
  const beginning = new Promise<void>((resolve) => (begun = resolve));
  const ended = new Promise<void>((resolve) => {
    const sink: ReplySink = {
      write: (chunk) => {
        written.push(chunk);
        if (written.length === 1) begun();
        return true;
      },
      onDrain: () => {},
      onClose: (closed) => (hangUp = closed),
      end: resolve,
    };
    const reply = eventStream(services, async function* (signal) {
      yield { event: "open", id: 7, data: { a: 1 } };
      await new Promise<void>((stop) => signal.addEventListener("abort", () => stop()));
      expect(signal.aborted).toBe(true);
    });
    if (typeof reply.body === "function") reply.body(sink);
  });
  await beginning;
  await new Promise<void>((resolve) => setImmediate(resolve)); // all immediate effects have happened
  for (const ms of [14_700, 15_000, 15_000]) {
    expect(due).toMatchObject({ ms });
    now += ms;
    due!.act();
  }
  hangUp();
  await ended;
  expect(due).toBeNull();
  expect(written).toEqual(['event: open\nid: 7\ndata: {"a":1}\n\n', ": ping\n\n", ": ping\n\n", ": ping\n\n"]);
});
