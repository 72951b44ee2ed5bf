/**
 * Turns the changes of a source into messages. Every leader derives the same messages from a revision, in the same order, so a cursor can
 * point into the middle of one.
 */
import type { Bytes } from "../bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../bytes/utf8.ts";
import { errCompacted } from "../errors.ts";
import type { Steps } from "../flow/steps.ts";
import { stringify } from "../json/dense-values.ts";
import { unparsed } from "../json/shallow-json.ts";
import { keyIn } from "../recipes/config/config.ts";
import { FIRST } from "../recipes/locks/wait-queue.ts";
import type { DeadLetterEvent, EventBytes, SubscriptionEvent } from "../recipes/push/subscription-events.ts";
import { type Subscription, isReported, rangeOfSource } from "../recipes/push/subscription.ts";
import { itemIn } from "../recipes/queues/queue-keys.ts";
import { eventIn } from "../recipes/queues/topic.ts";
import { parsedKeys } from "../recipes/registry/parsed-store.ts";
import { entryIn } from "../recipes/registry/registry.ts";
import { type Instance, instanceOf, statusesToPick } from "../recipes/registry/services.ts";
import { readOf } from "../recipes/requests.ts";
import { objectIn } from "../recipes/stored.ts";
import { type KeyRange, type KeyValue, NO_LEASE } from "../store/command.ts";
import type { StoreView } from "../store/store-view.ts";
import type { WatchEvent } from "../store/watch/watcher.ts";
import { bytesToJson } from "../values/bytes-to-json.ts";

/** More changes of a configuration in one revision are split into several messages. */
const CHANGES_MAX = 200;
/** Length of a key in a truncated message. */
const KEY_BYTES_MAX = 4_096;
/** The end of a key names its group. Three bytes for each character fit into the name of a group. */
const GROUP_CHARS_MAX = 85;
/**
 * Starts the group of each report of a dead letter. A report that dies is not reported, so no arrangement of subscriptions can loop. Each
 * has its own group, so that one which keeps failing delays no other.
 */
export const REPORT_GROUP = "quorate.dead.";

type Fields<E = SubscriptionEvent | DeadLetterEvent> = E extends unknown ? Omit<E, "subscription" | "revision"> : never;

/** A message that is not encoded yet: a revision can have far more than a transaction takes. */
interface Draft {
  /** Default: the group of the subscription. */
  readonly key?: Bytes;
  readonly fields: (isTruncated: boolean) => Fields;
}

export interface PendingMessage extends Draft {
  readonly revision: number;
  /** Position among the messages of its revision. */
  readonly index: number;
  readonly isReset?: true;
}

interface Change {
  readonly name: string;
  readonly range: KeyRange;
  readonly revision: number;
  readonly events: readonly WatchEvent[];
  readonly store: StoreView;
}

/**
 * @param events of whole revisions
 * @throws QuorateError compacted if the state before a change is needed, and is gone
 */
export function* messagesOf(store: StoreView, { source }: Subscription, events: readonly WatchEvent[]): Steps<PendingMessage[]> {
  const range = rangeOfSource(source);
  const messages: PendingMessage[] = [];
  for (let from = 0, to = 0; from < events.length; from = to) {
    const revision = events[from]!.kv.modRevision;
    while (events[to]?.kv.modRevision === revision) to++;
    let index = 0;
    for (const draft of DRAFTS[source.kind]({ name: source.name, range, revision, events: events.slice(from, to), store })) {
      if (draft !== undefined) messages.push({ ...draft, revision, index: index++ });
      yield;
    }
  }
  return messages;
}

export function resetAt(revision: number): PendingMessage {
  return { revision, index: 0, isReset: true, fields: () => ({ type: "reset", reason: "compacted" }) };
}

/** The JSON of a message. It leaves out the values if it would exceed `bytesMax`. */
export function bodyOf(subscription: string, { revision, fields }: PendingMessage, bytesMax: number): Bytes {
  const whole = utf8Encode(stringify({ ...fields(false), subscription, revision }));
  return whole.length <= bytesMax ? whole : utf8Encode(stringify({ ...fields(true), subscription, revision, truncated: true }));
}

/** Messages of a group are delivered in order: those of one key or dead letter, or all of another source. */
export function groupOf(subscription: string, { key }: PendingMessage): string {
  return key === undefined ? subscription : utf8Decode(key).slice(-GROUP_CHARS_MAX);
}

const valueOf = ({ value }: KeyValue, isTruncated: boolean): { value?: EventBytes } => (isTruncated ? {} : { value: bytesToJson(value) });

/** Each yields undefined for a change without a message, so that the caller can pause. */
const DRAFTS: Readonly<Record<Subscription["source"]["kind"], (change: Change) => Iterable<Draft | undefined>>> = {
  *prefix({ events }) {
    for (const { type, kv } of events) {
      const fields = (isTruncated: boolean): Fields => {
        const key = bytesToJson(isTruncated ? (kv.key.slice(0, KEY_BYTES_MAX) as Bytes) : kv.key);
        if (type === "delete") return { type: "key.delete", key };
        return { type: "key.put", key, ...valueOf(kv, isTruncated), ...(kv.lease !== NO_LEASE && { lease: kv.lease }) };
      };
      yield isReported(kv.key) ? { key: kv.key, fields } : undefined;
    }
  },

  *topic({ name, events }) {
    for (const { type, kv } of events) {
      const id = eventIn(kv, name).revision;
      const isEvent = type === "put" && Number.isSafeInteger(id);
      yield isEvent ? { fields: (isTruncated) => ({ type: "topic.event", topic: name, id, ...valueOf(kv, isTruncated) }) } : undefined;
    }
  },

  *service({ name, range, events }) {
    function* instanceIn(kv: KeyValue | null): Generator<undefined, Instance | undefined, void> {
      if (kv === null) return undefined;
      const steps = parsedKeys([kv]);
      let step = steps.next();
      for (; step.done !== true; step = steps.next()) yield undefined;
      const entry = entryIn(range.key, step.value[0]!);
      return entry && instanceOf(entry);
    }
    for (const event of events) {
      const [was, now] = [yield* instanceIn(previousOf(event)), yield* instanceIn(event.type === "put" ? event.kv : null)];
      const fields = (isTruncated: boolean): Fields => ({
        type: isUp(now) ? "service.up" : "service.down",
        service: name,
        instance: unparsed(stringify({ ...(now ?? was)!, ...(isTruncated && { meta: {}, tags: [] }) })) as Instance,
      });
      yield isUp(was) === isUp(now) ? undefined : { fields };
    }
  },

  *config({ name, range, events }) {
    const values = events.filter(({ kv }) => keyIn(range.key, kv.key) !== undefined);
    for (let at = 0; at < values.length; at += CHANGES_MAX) {
      const changesOf = (isTruncated: boolean) =>
        values
          .slice(at, at + CHANGES_MAX)
          .map(({ type, kv }) => ({ key: keyIn(range.key, kv.key)!, ...(type === "put" ? valueOf(kv, isTruncated) : { value: null }) }));
      yield { fields: (isTruncated) => ({ type: "config.changed", config: name, changes: changesOf(isTruncated) }) };
    }
  },

  *election({ name, range, revision, events, store }) {
    const [first] = store.range(readOf(range, { ...FIRST, revision })).kvs;
    const wasAhead = (event: WatchEvent): boolean =>
      event.type === "delete" && previousOf(event)!.createRevision <= (first?.createRevision ?? Infinity);
    const fields = (isTruncated: boolean): Fields => ({
      type: "election.changed",
      election: name,
      leader: first === undefined ? null : { lease: first.lease, term: first.createRevision, ...valueOf(first, isTruncated) },
    });
    yield first?.modRevision === revision || events.some(wasAhead) ? { fields } : undefined;
  },

  *dead({ name, events }) {
    for (const { type, kv } of events) {
      const item = type === "put" ? itemIn(kv.key) : undefined;
      if (item === undefined || item.group?.startsWith(REPORT_GROUP)) {
        yield undefined;
        continue;
      }
      const { id, deliveries, group } = item;
      const fields = (isTruncated: boolean): Fields => ({
        type: "message.dead",
        queue: name,
        id,
        deliveries,
        group,
        ...(!isTruncated && deadLetterIn(kv)),
      });
      yield { key: utf8Encode(REPORT_GROUP + id.slice(0, GROUP_CHARS_MAX - REPORT_GROUP.length)), fields };
    }
  },
};

/** Unlike `heldIn`, accepts what another program has written, which must not stop the subscription. */
function deadLetterIn({ value }: KeyValue): { reason: string | undefined; value: EventBytes } {
  const start = value.indexOf("\n") + 1;
  const { reason } = objectIn(value.slice(0, start) as Bytes) ?? {};
  return { reason: typeof reason === "string" ? reason : undefined, value: bytesToJson(value.slice(start) as Bytes) };
}

const isUp = (instance: Instance | undefined): boolean => instance !== undefined && statusesToPick(undefined).includes(instance.status);

/** null if the key was created. @throws QuorateError compacted */
function previousOf({ kv, prev }: WatchEvent): KeyValue | null {
  if (prev === null && kv.version !== 1) throw errCompacted({ compactRevision: kv.modRevision });
  return prev;
}
