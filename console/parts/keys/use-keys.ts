/** All keys with certain prefixes that the user may read, however many there are: read once at one revision, and kept up to date with their changes. */
import { useEffect, useState } from "preact/hooks";
import type { Bytes } from "../../../core/bytes/bytes.ts";
import { utf8Encode } from "../../../core/bytes/utf8.ts";
import type { WatchBatch } from "../../../core/recipes/client-port.ts";
import { v3Read, send } from "../../api.ts";
import { type KeyValueMessage, type RangeMessage, bytesOf } from "../../key-value.ts";
import { followReadable } from "./changes.ts";
import { rangeMessage } from "./ranges.ts";
import { readableUnder } from "./readable-ranges.ts";
import { type Polled, usePoll } from "../poll.ts";

/** Changes within this time are shown together, also those of keys that were written together. */
const BATCH_MS = 250;

export interface StoredKey {
  readonly key: Bytes;
  readonly value: Bytes;
  readonly created: number;
  /** Revision of the last change, in decimal. */
  readonly revision: string;
  /** Decimal ID. undefined: none. */
  readonly lease: string | undefined;
}

/** The keys with each prefix, in the same order as the prefixes. */
export interface KeysAt {
  readonly revision: string;
  readonly keys: readonly (readonly StoredKey[])[];
}

export function useKeys(prefixes: readonly string[]): Polled<KeysAt> {
  /** Counts how often changes may have been missed. */
  const [gaps, setGaps] = useState(0);
  const [changed, setChanged] = useState<{ readonly since: KeysAt; readonly now: KeysAt } | undefined>(undefined);
  const polled = usePoll((signal) => readKeys(prefixes, signal), Infinity, JSON.stringify(prefixes), gaps);
  const { value: read } = polled;
  useEffect(() => {
    if (read === undefined) return;
    const found = read.keys.map((keys) => new Map(keys.map((stored) => [stored.key, stored])));
    let revision = Number(read.revision);
    let timer: ReturnType<typeof setTimeout> | undefined;
    const show = (): void => {
      timer = undefined;
      const keys = found.map((own) => [...own.values()].toSorted((a, b) => (a.key < b.key ? -1 : 1)));
      setChanged({ since: read, now: { revision: String(revision), keys } });
    };
    const ends = prefixes.map((prefix, at) =>
      followReadable(
        { prefix: utf8Encode(prefix) },
        (batch) => {
          for (const { type, kv } of batch.events) {
            if (type === "delete") found[at]!.delete(kv.key);
            else found[at]!.set(kv.key, toStoredKey(kv));
          }
          revision = Math.max(revision, batch.revision);
          timer ??= setTimeout(show, BATCH_MS);
        },
        () => setGaps((before) => before + 1),
        revision,
      ),
    );
    return () => {
      for (const end of ends) end();
      clearTimeout(timer);
    };
  }, [read]);
  return read !== undefined && changed?.since === read ? { ...polled, value: changed.now, last: changed.now } : polled;
}

interface TxnMessage {
  readonly header: { readonly revision: string };
  readonly responses?: readonly { readonly response_range?: Partial<RangeMessage> }[];
}

async function readKeys(prefixes: readonly string[], signal: AbortSignal): Promise<KeysAt> {
  const ranges = await Promise.all(prefixes.map((prefix) => readableUnder(utf8Encode(prefix))));
  const success = ranges.flat().map((range) => ({ request_range: rangeMessage(range) }));
  const { header, responses = [] } = await send<TxnMessage>(v3Read("kv/txn", { success }), signal);
  const found = responses.map(({ response_range }) => (response_range?.kvs ?? []).map(storedKey));
  return { revision: header.revision, keys: ranges.map((own) => found.splice(0, own.length).flat()) };
}

/** The readable keys with a prefix as they were at a revision. @throws QuorateError */
export async function keysAt(prefix: string, revision: number, signal: AbortSignal): Promise<readonly StoredKey[]> {
  const ranges = await readableUnder(utf8Encode(prefix));
  const replies = await Promise.all(
    ranges.map((range) => send<RangeMessage>(v3Read("kv/range", { ...rangeMessage(range), revision }), signal)),
  );
  return replies.flatMap(({ kvs = [] }) => kvs.map(storedKey));
}

function storedKey({ key, value = "", create_revision, mod_revision, lease }: KeyValueMessage): StoredKey {
  return { key: bytesOf(key), value: bytesOf(value), created: Number(create_revision), revision: mod_revision, lease };
}

function toStoredKey({ key, value, createRevision, modRevision, lease }: WatchBatch["events"][number]["kv"]): StoredKey {
  return { key, value, created: createRevision, revision: String(modRevision), lease: lease === "0" ? undefined : lease };
}
