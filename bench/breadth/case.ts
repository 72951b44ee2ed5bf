/** What the cases of the workload `breadth` have in common. */
import type { Interfaces } from "./interfaces.ts";
import { type MeasuredMember, forEachOf } from "./measured-member.ts";

/** Fills a new member with things of one kind, and measures operations on it. It runs at its size, and at ten times that. */
export interface Case {
  /** For `--case`. */
  readonly name: string;
  readonly size: number;
  /** What the size counts. */
  readonly unit: string;
  /** For `quorate serve`. */
  readonly flags?: readonly string[];
  /** The most that figures at the larger size should be, by operation and measure. */
  readonly targets?: Readonly<Record<string, Readonly<Record<string, number>>>>;
  run(member: MeasuredMember, size: number): Promise<void>;
}

export const VALUE = "x".repeat(100);
/** Concurrent requests while a member is filled. */
export const FILLERS = 32;

/** Entries from `key0` on. */
export function entriesOf(count: number, valueOf: (at: number) => string): Record<string, string> {
  return Object.fromEntries(Array.from({ length: count }, (_, at) => [`key${at}`, valueOf(at)]));
}

/** Writes keys that end with a number. @param count a multiple of 100 */
export function putKeys({ send }: MeasuredMember, prefix: string, count: number): Promise<void> {
  const puts = (from: number) => Array.from({ length: 100 }, (_, at) => ({ op: "put", key: `${prefix}${from + at}`, value: VALUE }));
  return forEachOf(count / 100, 2, (at) => send("POST", "/v1/txn", { success: puts(at * 100) }));
}

/** Registers an instance. It has no check, so nothing calls its address. */
export function register({ send }: MeasuredMember, service: string, id: string, address = "192.0.2.7"): Promise<unknown> {
  return send("PUT", `/v1/services/${service}/${id}?ttl=1h`, { address, port: 80 });
}

/** Adds 50 messages to a queue, and takes them for an hour. @returns their receipts */
export async function putInFlight({ send }: Interfaces, queue: string): Promise<string[]> {
  await send("POST", `/v1/queues/${queue}/batch`, { messages: Array<string>(50).fill(VALUE) });
  const taken = await send<{ receipt: string }[]>("POST", `/v1/queues/${queue}/take?max=50&visibility=1h`);
  return taken.map(({ receipt }) => receipt);
}
