import { once } from "node:events";
import { type AddressInfo, type Socket, connect, createServer } from "node:net";
import { setImmediate as turnOfLoop } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { BEGINNING_MS, RequestTurns } from "../../adapters/node-turns/request-turns.ts";
import { TurnCounter } from "../../test/helpers/turn-counter.ts";
import { PIECE_BYTES, readInTurns } from "./read-in-turns.ts";

const SENT = Array.from({ length: 50_000 }, (_, n) => n).join();

/** The sockets of a server, on each of which a client has sent the same and closed its side. */
async function accepted(count: number): Promise<Socket[]> {
  const server = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const sockets: Socket[] = [];
  while (sockets.length < count) {
    connect((server.address() as AddressInfo).port, "127.0.0.1").end(SENT);
    sockets.push(((await once(server, "connection")) as [Socket])[0]);
  }
  return sockets;
}

async function textOf(socket: Socket, turns: RequestTurns, onPiece: (piece: Buffer) => void): Promise<string> {
  let text = "";
  socket.on("data", (piece: Buffer) => onPiece(piece)).on("data", (piece: Buffer) => (text += piece.toString()));
  readInTurns(socket, turns);
  await once(socket, "end");
  return text;
}

test("readers that take long get one small piece in a turn, and everything before the end", async () => {
  const [turns, counter] = [new RequestTurns(), new TurnCounter()];
  let longest = 0;
  const read = ({ length }: Buffer): void => {
    longest = Math.max(longest, length);
    counter.count();
    turns.spend(BEGINNING_MS);
  };
  const texts = await Promise.all((await accepted(10)).map((socket) => textOf(socket, turns, read)));
  expect(texts.map((text) => text === SENT)).not.toContain(false);
  expect(longest).toBe(PIECE_BYTES);
  expect(counter.most).toBeLessThanOrEqual(2);
});

test("a reader that has paused its socket gets nothing until it resumes", async () => {
  const turns = new RequestTurns();
  const [socket] = (await accepted(1)) as [Socket];
  let [isPaused, unwanted] = [false, 0];
  const rest = async (): Promise<void> => {
    if (isPaused) unwanted++;
    isPaused = true;
    socket.pause();
    for (let turn = 0; turn < 3; turn++) await turnOfLoop();
    isPaused = false;
    turns.spend(BEGINNING_MS);
    socket.resume();
  };
  expect((await textOf(socket, turns, () => void rest())) === SENT).toBe(true);
  expect(unwanted).toBe(0);
});
