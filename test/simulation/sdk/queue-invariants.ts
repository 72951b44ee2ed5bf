/**
 * What must hold for the keys of every queue after each revision. Members do not assert this, because a client with access to the keys
 * may write anything. The layout is repeated here, so that the check also runs on earlier releases.
 */
import type { Revision } from "../../../testing/memory-member.ts";

const MESSAGE = /^(\/quorate\/queues\/[^/]+\/)([idfx])\/(?:\d+\/)*(\d{20}(?:\.\d+)?)[^~/]*(?:~(.+))?$/;
const GROUP = /^\/quorate\/queues\/[^/]+\/g\//;

/** Checks that a message has one key, and that a group has a key exactly while the one message that it names is in flight. */
export function checkQueueKeys(history: readonly Pick<Revision, "revision" | "events">[]): string[] {
  const faults: string[] = [];
  /** Keys and IDs, by message and by the key of the group. */
  const [messages, inFlight] = [new Map<string, Map<string, string>>(), new Map<string, Map<string, string>>()];
  const blockedBy = new Map<string, string | undefined>();
  for (const { revision, events } of history) {
    const [changedMessages, changedGroups] = [new Set<string>(), new Set<string>()];
    for (const { type, kv } of events) {
      if (GROUP.test(kv.key)) {
        blockedBy.set(kv.key, type === "put" ? kv.value.split(" ")[0] : undefined);
        changedGroups.add(kv.key);
      }
      const [, queue, state, id, group] = MESSAGE.exec(kv.key) ?? [];
      if (id === undefined) continue;
      const record = (index: typeof messages, changed: Set<string>, name: string): void => {
        if (type === "put") index.set(name, (index.get(name) ?? new Map<string, string>()).set(kv.key, id));
        else index.get(name)?.delete(kv.key);
        changed.add(name);
      };
      record(messages, changedMessages, `${queue}${id}`);
      if (state === "f" && group !== undefined) record(inFlight, changedGroups, `${queue}g/${group}`);
    }
    for (const message of changedMessages) {
      const keys = [...(messages.get(message)?.keys() ?? [])];
      if (keys.length > 1) faults.push(`revision ${revision}: a message has several keys: ${keys.join(", ")}`);
    }
    for (const group of changedGroups) {
      const named = blockedBy.get(group) ?? "none";
      const actual = [...(inFlight.get(group)?.values() ?? [])].join(", ") || "none";
      if (named !== actual) faults.push(`revision ${revision}: ${group} names ${named}; in flight: ${actual}`);
    }
  }
  return faults;
}
