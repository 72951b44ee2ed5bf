/**
 * A process that does only what no store can omit: it decrypts a request, finds its end, syncs each write to a file, with one system call
 * for all that wait, and sends a recorded reply.
 */
import { once } from "node:events";
import { constants, openSync, readFileSync, write, writeFileSync } from "node:fs";
import { type TLSSocket, createServer } from "node:tls";
import { onMessages } from "./http-messages.ts";

/** The first message from the parent. The process answers when it listens. */
export interface FloorSetup {
  readonly port: number;
  /** Paths. */
  readonly cert: string;
  readonly key: string;
  readonly log: string;
  readonly replies: { readonly read: string; readonly write: string };
}

const BLOCK_BYTES = 4_096;
const LOG_BYTES = 1 << 23;
const ENTRY_BYTES = 200;

const [{ port, cert, key, log, replies }] = (await once(process, "message")) as [FloorSetup];
writeFileSync(log, Buffer.alloc(2 * LOG_BYTES));
const file = openSync(log, constants.O_RDWR | constants.O_DSYNC);
let waiting: (readonly [socket: TLSSocket, entry: string])[] = [];
let isWriting = false;
let position = 0;

function flush(): void {
  const batch = waiting;
  waiting = [];
  isWriting = batch.length > 0;
  if (!isWriting) return;
  const data = Buffer.from(batch.reduce((text, [, entry]) => text + entry, "").padEnd(BLOCK_BYTES), "latin1");
  position = (position + BLOCK_BYTES) % LOG_BYTES;
  write(file, data, 0, data.length, position, () => {
    flush();
    for (const [socket] of batch) socket.write(replies.write, "latin1");
  });
}

createServer({ key: readFileSync(key), cert: readFileSync(cert) }, (socket) =>
  onMessages(socket, (head, whole) => {
    if (!head.includes("idempotency-key")) return void socket.write(replies.read, "latin1");
    waiting.push([socket, whole.slice(-ENTRY_BYTES)]);
    if (!isWriting) setImmediate(flush);
    isWriting = true;
  }),
).listen(port, "127.0.0.1", () => process.send!("ready"));
process.on("disconnect", () => process.exit());
