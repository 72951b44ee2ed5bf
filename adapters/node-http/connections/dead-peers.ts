/**
 * Closes connections whose peer no longer acknowledges what it is sent.
 *
 * TCP keepalive does not apply while data is unacknowledged. Linux then retransmits for about 15 minutes (`tcp_retries2` in tcp(7)), and Node
 * cannot set `TCP_USER_TIMEOUT`. So this polls the kernel's connection table, which counts the unrecovered retransmission timeouts of each
 * connection. On systems without that table, their own retransmission limit applies.
 */
import { Buffer } from "node:buffer";
import { createReadStream } from "node:fs";
import type { Socket } from "node:net";
import { endianness } from "node:os";
import { createInterface } from "node:readline";

/** The table has a row for every connection, so it is read only while some are monitored. */
const POLL_MS = 2_000;
const TABLES = ["/proc/net/tcp", "/proc/net/tcp6"];
/** Local port, remote address and port, and the number of timeouts, of an established connection that has any. */
const RETRANSMITTING = /^ *\d+: \w+:(\w{4}) (\w+):(\w{4}) 01 \S+ \S+ (?!0{8})(\w{8}) /;

type Connection = { readonly [Field in "localPort" | "remoteAddress" | "remotePort"]?: Socket[Field] | undefined } & { destroy(): void };

interface Monitored {
  readonly socket: Connection;
  readonly key: string;
  readonly timeoutMs: number;
  /** Retransmission timeouts at the last poll. */
  timeouts: number;
  /** Counted in polls, so that a pause of this process is not blamed on the peer. */
  unacknowledgedMs: number;
}

/** Monitors any number of connections with one timer. */
export class DeadPeers {
  readonly #monitored = new Set<Monitored>();
  readonly #rows: () => AsyncIterable<string> | Iterable<string>;
  #isPolling = false;

  /** @param rows reads the connection table */
  constructor(rows: () => AsyncIterable<string> | Iterable<string> = tableRows) {
    this.#rows = rows;
  }

  /** Destroys the socket once data has been unacknowledged for `timeoutMs`. @returns a function that stops monitoring it */
  monitor(socket: Connection, timeoutMs: number): () => void {
    const { localPort, remoteAddress, remotePort } = socket;
    if (remoteAddress === undefined) return () => {}; // closed, or a Unix socket
    const key = `${localPort} ${canonical(remoteAddress)} ${remotePort}`;
    const one: Monitored = { socket, key, timeoutMs, timeouts: 0, unacknowledgedMs: 0 };
    this.#monitored.add(one);
    if (!this.#isPolling) this.#schedule();
    return () => void this.#monitored.delete(one);
  }

  #schedule(): void {
    this.#isPolling = this.#monitored.size > 0;
    if (this.#isPolling) setTimeout(() => void this.#poll(), POLL_MS).unref();
  }

  async #poll(): Promise<void> {
    const found = new Map<string, number>();
    for await (const row of this.#rows()) {
      const [, localPort, address, port, timeouts] = RETRANSMITTING.exec(row) ?? [];
      if (address !== undefined) found.set(`${hex(localPort!)} ${addressIn(address)} ${hex(port!)}`, hex(timeouts!));
    }
    for (const one of this.#monitored) {
      const timeouts = found.get(one.key) ?? 0;
      // An acknowledgement resets the kernel's counter.
      one.unacknowledgedMs = one.timeouts > 0 && timeouts >= one.timeouts ? one.unacknowledgedMs + POLL_MS : 0;
      one.timeouts = timeouts;
      if (one.unacknowledgedMs < one.timeoutMs) continue;
      this.#monitored.delete(one);
      one.socket.destroy();
    }
    this.#schedule();
  }
}

/** Shared by all listeners and outgoing requests, as the kernel's table is. */
export const deadPeers = new DeadPeers();

const hex = (digits: string): number => Number.parseInt(digits, 16);

/** The table has addresses as 32-bit words in the byte order of the host. */
function addressIn(digits: string): string {
  const bytes = Buffer.from(digits, "hex");
  if (endianness() === "LE") bytes.swap32();
  if (bytes.length === 4) return bytes.join(".");
  return canonical(bytes.toString("hex").match(/.{4}/g)!.join(":"));
}

/** An IPv6 address has several spellings, and may name a zone. */
function canonical(address: string): string {
  return address.includes(":") ? new URL(`http://[${address.split("%")[0]}]`).hostname : address;
}

async function* tableRows(): AsyncGenerator<string> {
  if (process.platform !== "linux") return;
  for (const path of TABLES) {
    try {
      yield* createInterface({ input: createReadStream(path, "latin1") });
    } catch {
      // IPv6 is disabled, or /proc is hidden from this process.
    }
  }
}
