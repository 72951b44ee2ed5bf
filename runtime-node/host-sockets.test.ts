import { Context } from "hono";
import type { WSContext, WSEvents } from "hono/ws";
import { expect, onTestFinished, test, vi } from "vitest";
import type { TextSocket } from "../core/api/http/text-socket.ts";
import { HostSockets } from "./host-sockets.ts";

async function open() {
  const ws = { readyState: 1, raw: { bufferedAmount: 0 }, send: vi.fn(), close: vi.fn((_code: number) => void (ws.readyState = 2)) };
  const context = ws as unknown as WSContext;
  let events!: WSEvents;
  let socket!: TextSocket;
  const sockets = new HostSockets((create) => async () => ((events = create()), new Response()));
  onTestFinished(() => sockets.close());
  await sockets.upgrade(new Context(new Request("http://store.test/")), (opened) => (socket = opened));
  events.onOpen!(new Event("open"), context);
  const receive = (data: string): void => events.onMessage!(new MessageEvent("message", { data }), context);
  return { ws, socket, sockets, receive, codes: () => ws.close.mock.calls.map(([code]) => code) };
}

test("sending waits for a slow client", async () => {
  const { ws, socket } = await open();
  ws.raw.bufferedAmount = 1e6;
  const sending = socket.send("event");
  expect(await Promise.race([sending, new Promise((resolve) => setImmediate(resolve, "waiting"))])).toBe("waiting");
  ws.raw.bufferedAmount = 0;
  await sending;
});

test("a message that is too large closes the socket", async () => {
  const { receive, codes } = await open();
  receive("x".repeat(70_000));
  expect(codes()).toEqual([1009]);
});

test.each([
  [false, []],
  [true, [1009]],
])("many messages close the socket only if the store has paused: %s", async (isHeld, expected) => {
  const { socket, receive, codes } = await open();
  socket.hold!(isHeld);
  for (let n = 0; n < 20; n++) receive("x".repeat(60_000));
  expect(codes()).toEqual(expected);
});

test("a shutdown tells clients to reconnect", async () => {
  const { sockets, codes } = await open();
  sockets.close();
  expect(codes()).toEqual([1001]);
});
