/** Restores an earlier state of a configuration, by publishing its differences from the current one. */
import type { Bytes } from "../../bytes/bytes.ts";
import { utf8Encode } from "../../bytes/utf8.ts";
import { errConflict, errPreconditionFailed, isReason } from "../../errors.ts";
import type { Compare } from "../../store/command.ts";
import type { AsOf, CallOptions, RecipeContext } from "../client-port.ts";
import { deduplicate } from "../dedup.ts";
import { commit, isCompacted } from "../retry.ts";
import { foundAt, keysUnder, modifiedAt, txnOf } from "../requests.ts";
import { jsonOf } from "../stored.ts";
import {
  type ConfigChange,
  type ConfigSnapshot,
  type PublishOptions,
  KIND,
  configKey,
  configPrefix,
  publish,
  readConfig,
  readPastConfig,
} from "./config.ts";

const ROLLBACK_TRIES = 5;
/** The record of a rollback lists the changed keys up to this size, which leaves room for escapes. */
const NOTE_BYTES_MAX = 24_000;

export interface RollBackOptions extends PublishOptions {
  /** Only if the configuration has these keys, last changed at these revisions. */
  ifRevisions?: Readonly<Record<string, number>> | undefined;
}

/**
 * Restores an earlier state as a new revision.
 * @param to its revision, or a function that finds the revision of the last publication, to restore the state before that
 * @throws QuorateError `compacted` if that state is gone; `conflict` if there was none; `schemaFailed`; `preconditionFailed`, also if other clients keep publishing
 */
export async function rollBackConfig(
  context: RecipeContext,
  name: string,
  to: number | (() => Promise<number>),
  { ifRevisions, ...options }: RollBackOptions = {},
): Promise<{ readonly revision: number; readonly changed: readonly string[] }> {
  const request = ["rollback", typeof to === "number" ? to : null];
  const done = await publishedBefore(context, name, request, options);
  if (done !== undefined) return { revision: done, changed: await changedAt(context, name, done, options) };
  const { signal } = options;
  let now = await readConfig(context, name, { signal });
  const old = await (typeof to === "number"
    ? readPastConfig(context, name, { revision: to, signal })
    : readPrevious(context, name, await to(), signal));
  // A publication that arrives meanwhile is not the one that the caller wants to undo.
  const expected = ifRevisions ?? (typeof to === "number" ? undefined : revisionsOf(now));
  for (let tries = 1; ; tries++, now = await readConfig(context, name, { signal })) {
    if (expected !== undefined && !isAsExpected(now, expected)) {
      throw errPreconditionFailed("the configuration has been changed in the meantime", now.revision);
    }
    const changes = differences(now, old).map((change) => ({ ...change, ifRevision: now.entries.get(change.key)?.revision ?? 0 }));
    // With a key, even a no-op is recorded: a late retry must not undo newer changes.
    if (changes.length === 0 && options.idempotencyKey === undefined) return { revision: now.revision, changed: [] };
    // Requires that everything is still as it was read: nothing added, changed or deleted.
    const nothingNewer: Compare = { ...keysUnder(configPrefix(name)), target: "mod", operator: "less", value: now.revision + 1 };
    const unchanged = [...now.entries].filter(([key, { value }]) => old.entries.get(key)?.value === value);
    const asRead = unchanged.map(([key, { revision }]) => modifiedAt(configKey(name, key), revision));
    const changed = changes.map(({ key }) => key);
    const listed = utf8Encode(JSON.stringify(changed));
    const note = listed.length <= NOTE_BYTES_MAX ? listed : undefined;
    const publishIf = (more: readonly Compare[]): Promise<AsOf> =>
      publish(context, name, { kind: "rollback", changes, more, request, note }, options);
    try {
      const { revision } = await publishIf([nothingNewer, ...asRead]).catch((error: unknown) => {
        if (!isReason(error, "tooManyOps")) throw error;
        // Only a deletion needs a comparison for each key. Without them, a concurrent one counts as if it had followed the rollback.
        return publishIf([nothingNewer]);
      });
      return { revision, changed };
    } catch (error) {
      if (!isReason(error, "preconditionFailed") || tries >= ROLLBACK_TRIES) throw error;
    }
  }
}

/** The state before a publication. @param publishedAt 0 if none is known @throws QuorateError `conflict` if that state has no values */
async function readPrevious(
  context: RecipeContext,
  name: string,
  publishedAt: number,
  signal: AbortSignal | undefined,
): Promise<ConfigSnapshot> {
  const before = publishedAt > 1 ? await readConfig(context, name, { revision: publishedAt - 1, signal }) : undefined;
  if (before !== undefined && before.entries.size > 0) return before;
  throw errConflict(`the configuration ${JSON.stringify(name)} has no previous publication to return to`);
}

const revisionsOf = ({ entries }: ConfigSnapshot): Record<string, number> =>
  Object.fromEntries(Array.from(entries, ([key, { revision }]) => [key, revision]));

/** @internal The keys that a rollback has changed, according to the record of its request. */
export async function rolledBackKeys(context: RecipeContext, name: string, note: Bytes, revision: number): Promise<readonly string[]> {
  return (jsonOf(note)?.json as string[] | undefined) ?? changedAt(context, name, revision, {});
}

/** The revision at which an earlier attempt with the same key has published. */
function publishedBefore(
  context: RecipeContext,
  name: string,
  request: readonly unknown[],
  { idempotencyKey: key, signal }: PublishOptions,
): Promise<number | undefined> {
  return deduplicate(context, { kind: KIND, name, key, request, signal }, async ({ reads, recorded }) => {
    if (reads.length === 0) return undefined;
    const seen = await commit(context, txnOf([], reads), { signal });
    return recorded(foundAt(seen, 0))?.revision;
  });
}

/** The keys that changed at a revision; none if the history no longer goes back that far. */
async function changedAt(context: RecipeContext, name: string, revision: number, { signal }: CallOptions): Promise<string[]> {
  try {
    const before = await readConfig(context, name, { revision: revision - 1, signal });
    return differences(before, await readConfig(context, name, { revision, signal })).map(({ key }) => key);
  } catch (error) {
    if (!isCompacted(error)) throw error;
    return [];
  }
}

function isAsExpected({ entries }: ConfigSnapshot, revisions: Readonly<Record<string, number>>): boolean {
  return entries.size === Object.keys(revisions).length && [...entries].every(([key, { revision }]) => revisions[key] === revision);
}

/** @internal The changes that turn the state `now` into `old`. */
export function differences(now: Pick<ConfigSnapshot, "entries">, old: Pick<ConfigSnapshot, "entries">): ConfigChange[] {
  const back = [...old.entries].filter(([key, { value }]) => now.entries.get(key)?.value !== value);
  const gone = [...now.entries.keys()].filter((key) => !old.entries.has(key));
  return [...back.map(([key, { value }]) => ({ key, value })), ...gone.map((key) => ({ key, value: null }))];
}
