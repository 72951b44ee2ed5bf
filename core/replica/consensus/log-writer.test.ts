import { expect, test, vi } from "vitest";
import type { Message } from "../../raft/messages.ts";
import type { Ready } from "../../raft/ready.ts";
import type { LogStorage } from "../log-storage-port.ts";
import { LogWriter, type LogWriterOptions } from "./log-writer.ts";

const HARD = { term: 2, vote: null, commit: 1 };
const FAILURE = new Error("EIO");
const flush = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** A writer whose appends the test completes, in any order. The message of each Ready is its sequence number. */
function createWriter() {
  const appends: { resolve: () => void; reject: (error: Error) => void }[] = [];
  const append = vi.fn<LogStorage["append"]>(() => new Promise((resolve, reject) => appends.push({ resolve, reject })));
  const [onDurable, onFailed] = [vi.fn<LogWriterOptions["onDurable"]>(), vi.fn<LogWriterOptions["onFailed"]>()];
  const writer = new LogWriter({ storage: { append } as unknown as LogStorage, onDurable, onFailed });
  const write = (seq: number, more: Partial<Ready> = {}): void => {
    const empty = { entries: [], send: [], apply: [], reads: [], readsFailed: [] };
    writer.write({ ...empty, seq, mustSync: true, sendAfterPersist: [seq as unknown as Message], ...more }, 10 * seq);
  };
  const complete = (at: number, error?: Error): Promise<void> => {
    if (error === undefined) appends[at]!.resolve();
    else appends[at]!.reject(error);
    return flush();
  };
  return { writer, append, onDurable, onFailed, write, complete };
}

test("syncs entries together with the hard state, and only then releases messages", async () => {
  const { append, onDurable, write, complete } = createWriter();
  const batch = { hard: HARD, entries: [{ index: 2, term: 2 }] as unknown as Ready["entries"] };
  write(1, batch);
  write(2);
  await flush();
  expect(append).toHaveBeenNthCalledWith(1, batch, true);
  expect(onDurable).not.toHaveBeenCalled();
  await complete(0);
  expect(onDurable.mock.calls).toEqual([[1, [1]]]);
});

test("holds the messages of a durable write until earlier writes are durable", async () => {
  const { onDurable, write, complete } = createWriter();
  write(1);
  write(2);
  await complete(1);
  expect(onDurable).not.toHaveBeenCalled();
  await complete(0);
  expect(onDurable.mock.calls).toEqual([[2, [1, 2]]]);
});

test("holds the messages of a Ready that writes nothing until earlier writes are durable", async () => {
  const { onDurable, write, complete } = createWriter();
  write(1);
  write(2, { mustSync: false });
  await flush();
  expect(onDurable).not.toHaveBeenCalled();
  await complete(0);
  expect(onDurable.mock.calls).toEqual([[2, [1, 2]]]);
});

test("writes the commit index without waiting for it, but reports a failure", async () => {
  const { append, onDurable, onFailed, write, complete } = createWriter();
  write(1, { mustSync: false, hard: HARD });
  expect(append.mock.calls).toEqual([[{ hard: HARD, entries: [] }, false]]);
  expect(onDurable.mock.calls).toEqual([[1, [1]]]);
  await complete(0, FAILURE);
  expect(onFailed.mock.calls).toEqual([[FAILURE]]);
});

test("reports a failed write, and releases no messages after it", async () => {
  const { onDurable, onFailed, write, complete } = createWriter();
  write(1);
  write(2);
  await complete(0, FAILURE);
  await complete(1);
  expect(onFailed.mock.calls).toEqual([[FAILURE]]);
  expect(onDurable).not.toHaveBeenCalled();
});

test("reports an error of onDurable as a failure", async () => {
  const { onDurable, onFailed, write, complete } = createWriter();
  onDurable.mockImplementation(() => {
    throw FAILURE;
  });
  write(1);
  await complete(0);
  expect(onFailed.mock.calls).toEqual([[FAILURE]]);
});

test("knows its oldest write, and is idle only after the last one", async () => {
  const { writer, write, complete } = createWriter();
  write(1);
  write(2);
  let isIdle = false;
  void writer.idle().then(() => (isIdle = true));
  expect(writer.waitingSince).toBe(10);
  await complete(0);
  expect([writer.waitingSince, isIdle]).toEqual([20, false]);
  await complete(1);
  expect([writer.waitingSince, isIdle]).toEqual([null, true]);
});

test("abandon() ends the wait for writes, whose messages are never released", async () => {
  const { writer, onDurable, write, complete } = createWriter();
  write(1);
  const idle = writer.idle();
  writer.abandon();
  await idle;
  await complete(0);
  expect(onDurable).not.toHaveBeenCalled();
});
