/** Reconstructs the lifecycle of each message of a queue from the committed history. */
import type { Bytes } from "../../../core/bytes/bytes.ts";
import { itemIn } from "../../../core/recipes/queues/queue-keys.ts";
import type { Lab, Write } from "./lab.ts";

type State = "visible" | "delayed" | "in flight" | "dead" | "removed";

const STATES: Readonly<Record<string, State>> = { "i/": "visible", "d/": "delayed", "f/": "in flight", "x/": "dead" };

export interface StoredMessage {
  readonly id: string;
  readonly group: string | null;
  readonly body: string;
  readonly addedAt: number;
  /** The writes that put it in flight or extended that. */
  readonly takes: Write[];
  /** The remaining fields are as of its last change. */
  key: string;
  state: State;
  deliveries: number;
  revision: number;
}

/** @returns the messages in the order in which they were added */
export function messagesOf(lab: Lab, queue: string): StoredMessage[] {
  const prefix = `/quorate/queues/${queue}/`;
  const messages = new Map<string, StoredMessage>();
  for (const write of lab.writes(prefix)) {
    const { type, key, value, revision, at } = write;
    const state = STATES[key.slice(prefix.length, prefix.length + 2)];
    const item = itemIn(key as Bytes);
    if (state === undefined || item === undefined) continue;
    const { id, group, deliveries } = item;
    const current = { key, state, deliveries, revision };
    const message = messages.get(id) ?? { id, group, body: value, addedAt: at, takes: [], ...current };
    messages.set(id, message);
    if (type === "put") Object.assign(message, current);
    else if (key === message.key) Object.assign(message, { state: "removed", revision });
    if (type === "put" && state === "in flight") message.takes.push(write);
  }
  return [...messages.values()];
}

/** Checks that a message is first taken when the previous one of its group is acknowledged or dead. Assumes equal priorities and no delays. */
export function checkGroupOrder(messages: readonly StoredMessage[]): string[] {
  return messages.flatMap(({ id, group, takes: [take] }, index) => {
    const previous = messages.slice(0, index).findLast((one) => one.group === group);
    if (group === null || take === undefined || previous === undefined) return [];
    const hadEnded = (previous.state === "removed" || previous.state === "dead") && previous.revision <= take.revision;
    return hadEnded ? [] : [`at ${take.at} ms, ${id} overtook ${previous.id} in group ${group}`];
  });
}
