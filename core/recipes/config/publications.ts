/**
 * The last publications of a configuration, which outlast a compaction. Each record has the values that its publication replaced, so an
 * earlier state is the current one with the later publications undone. publication-records.ts writes and deletes them.
 *
 *     /quorate/publications/<name>/<revision>-<size>[r]    a `RecordHeader` as JSON, a line feed, and the replaced values in its order
 *
 * `r` marks a rewrite, which has changed no value. Records are apart from the values, so that readers and watchers do not receive them.
 * A key that is written directly has no record. Revisions show that, and the states before such a write then count as unknown.
 */
import type { Bytes } from "../../bytes/bytes.ts";
import { isReason } from "../../errors.ts";
import type { KeyValue } from "../../store/command.ts";
import type { RecipeContext } from "../client-port.ts";
import { readUnder } from "../follow.ts";
import { prefixOf, revisionAt } from "../names.ts";
import type { RecipeRetryOptions } from "../retry.ts";
import { objectIn } from "../stored.ts";

export interface ConfigEntry {
  /** The stored value, not yet decoded. */
  value: Bytes;
  /** Revision of the last change. */
  revision: number;
}

/** Who has published. Every reader of the configuration can see this. */
export interface Publisher {
  /** Missing if authentication was off. */
  user?: string | undefined;
  /** Address of the client, if authentication was off. */
  address?: string | undefined;
}

/**
 * What a publication did to a key.
 * `previousRevision` is 0 if the key did not exist. `previousLength` is missing if the record does not have the replaced value.
 */
export type RecordedChange = readonly [
  key: string,
  action: "set" | "delete" | "rewrite",
  previousRevision: number,
  previousLength?: number,
];

export interface RecordHeader {
  /** In milliseconds since 1970. */
  readonly time: number;
  readonly by?: Publisher | undefined;
  readonly changes: readonly RecordedChange[];
}

export interface KeptPublication extends RecordHeader {
  readonly revision: number;
  /** The replaced values, joined. */
  readonly values: Bytes;
}

/** @throws QuorateError `badField` */
export const publicationsPrefix = (name: string): Bytes => prefixOf("publications", name);

/** Whether a record is from this store. An import or a mirror gives keys new revisions, so those in the record mean nothing there. */
export const isOwnRecord = ({ key, modRevision }: Pick<KeyValue, "key" | "modRevision">): boolean =>
  revisionAt(key, key.lastIndexOf("/") + 1) === modRevision;

/** @returns undefined if the key holds something else */
export function publicationIn(kv: Pick<KeyValue, "key" | "value" | "modRevision">): KeptPublication | undefined {
  const end = kv.value.indexOf("\n");
  const header = isOwnRecord(kv) ? (objectIn(kv.value.slice(0, end) as Bytes) as RecordHeader | undefined) : undefined;
  if (!Array.isArray(header?.changes) || !header.changes.every(Array.isArray)) return undefined;
  return { ...header, revision: kv.modRevision, values: kv.value.slice(end + 1) as Bytes };
}

/** Reads the records, oldest first. A grant for only the keys of the values, in place of one for the configuration, finds none. */
export async function readPublications(
  context: RecipeContext,
  name: string,
  options: RecipeRetryOptions = {},
): Promise<readonly KeptPublication[]> {
  try {
    const { kvs } = await readUnder(context, publicationsPrefix(name), options);
    return kvs.flatMap((kv) => publicationIn(kv) ?? []);
  } catch (error) {
    if (isReason(error, "permissionDenied")) return [];
    throw error;
  }
}

/**
 * Computes the values at an earlier revision.
 * @param now a state that was read before the publications @returns undefined if the publications do not tell
 */
export function entriesAt(
  revision: number,
  now: { readonly entries: ReadonlyMap<string, ConfigEntry>; readonly revision: number },
  publications: readonly KeptPublication[],
): ReadonlyMap<string, ConfigEntry> | undefined {
  if (revision < (publications[0]?.revision ?? Infinity) - 1) return undefined;
  const entries = new Map(now.entries);
  /** Keys whose last publication up to the revision has been seen. */
  const settled = new Set<string>();
  for (const { revision: publishedAt, changes, values } of publications.filter((one) => one.revision <= now.revision).reverse()) {
    let at = 0;
    for (const [key, action, previousRevision, length] of changes) {
      if (publishedAt <= revision) {
        if (!settled.has(key) && action !== "delete" && !entries.has(key)) return undefined;
        settled.add(key);
      } else if (previousRevision === 0) entries.delete(key);
      else if (length !== undefined) entries.set(key, { value: values.slice(at, (at += length)) as Bytes, revision: previousRevision });
      else if (action === "rewrite" && entries.get(key)?.revision === publishedAt)
        entries.set(key, { value: entries.get(key)!.value, revision: previousRevision });
      else return undefined;
    }
  }
  return [...entries.values()].some((entry) => entry.revision > revision) ? undefined : entries;
}
