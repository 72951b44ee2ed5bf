import { once } from "node:events";
import { Socket } from "node:net";
import { expect, test } from "vitest";
import { hasLeft } from "./half-closed.ts";
import { ConnectionBuffers } from "./connections/connection-buffers.ts";

test("a half-closed client counts as disconnected after a second", () => {
  const socket = { readableEnded: false, destroyed: false, bytesWritten: 0 };
  const at = (ms: number): boolean => hasLeft(socket as Socket, ms);
  expect(at(0)).toBe(false);
  socket.readableEnded = true;
  expect([at(5_000), at(6_000), at(6_001)]).toEqual([false, false, true]);
  socket.bytesWritten++; // each reply restarts the grace period
  expect([at(9_000), at(10_001)]).toEqual([false, true]);
  expect(hasLeft({ readableEnded: false, destroyed: true } as Socket)).toBe(true);
});

test("the grace period starts at EOF, not at the first check", async () => {
  const socket = new Socket({ allowHalfOpen: true });
  new ConnectionBuffers({ bytesMax: Infinity }).watch(socket);
  socket.push(null);
  await once(socket.resume(), "end");
  expect([socket.destroyed, hasLeft(socket, performance.now() + 1_001)]).toEqual([false, true]);
});
