import { once } from "node:events";
import { type AddressInfo, type Socket, connect, createServer } from "node:net";
import { afterEach, describe, expect, test, vi } from "vitest";
import { encodeFrame } from "./frame.ts";
import { Link, PING_AFTER_MS, SILENT_MS_MAX } from "./link.ts";

describe("Link", () => {
  const ends: (() => void)[] = [];
  afterEach(() => ends.splice(0).forEach((end) => end()));

  /** A link to a peer that reads nothing, with more data in its queue than the sockets accept. */
  async function clogged() {
    const server = createServer({ pauseOnConnect: true });
    server.listen(0, "127.0.0.1");
    await once(server, "listening");
    const socket = connect((server.address() as AddressInfo).port, "127.0.0.1");
    const [other] = (await once(server, "connection")) as [Socket];
    other.on("error", () => {});
    ends.push(() => (other.destroy(), socket.destroy(), server.close()));
    const closed: (Error | undefined)[] = [];
    const link = new Link(socket, { value: () => {}, closed: (error) => closed.push(error) });
    for (let n = 0; n < 32; n++) link.send({ data: new Uint8Array(1 << 20) });
    await new Promise((resolve) => setImmediate(resolve));
    expect(socket.writableLength).toBeGreaterThan(0);
    return { link, socket, closed };
  }

  test("a side that only receives a slow transfer still sends something, so that the sender keeps the connection", async () => {
    const server = createServer().listen(0, "127.0.0.1");
    await once(server, "listening");
    const sender = connect((server.address() as AddressInfo).port, "127.0.0.1");
    const [socket] = (await once(server, "connection")) as [Socket];
    vi.useFakeTimers({ toFake: ["setInterval", "clearInterval", "performance"] });
    const link = new Link(socket, { value: () => {}, closed: () => {} });
    ends.push(() => (link.close(new Error("done")), vi.useRealTimers(), sender.destroy(), server.close()));
    const frame = encodeFrame({ data: new Uint8Array(1_000) });
    for (let at = 0; at < SILENT_MS_MAX / (PING_AFTER_MS / 2) - 1; at++) {
      sender.write(frame.subarray(at, at + 1));
      await once(socket, "data");
      vi.advanceTimersByTime(PING_AFTER_MS / 2);
    }
    await new Promise((resolve) => setImmediate(resolve));
    expect(socket.bytesWritten).toBeGreaterThan(0);
  });

  test("close() with an error frees the queue immediately, because a dead peer would keep it in memory", async () => {
    const { link, socket, closed } = await clogged();
    const error = new Error("nothing heard");
    link.close(error);
    expect(socket.destroyed).toBe(true);
    expect(closed).toEqual([error]);
  });

  test("close() without an error still sends queued data", async () => {
    const { link, socket, closed } = await clogged();
    link.close(undefined);
    expect(socket.destroyed).toBe(false);
    expect(closed).toEqual([undefined]);
    expect(link.send({ late: 1 })).toBe(false);
  });
});
