/**
 * Finds the unchanged values that `config publish` writes again. Readers with a schema hold back a value that was changed together with an
 * invalid one, until it is published without it (client/config/invalid-keys.ts). The command does not know their schema, so it goes by
 * whether the value's last publication had a change that is now left out. Repeating a command therefore writes nothing.
 */
import type { Bytes } from "../../../../core/bytes/bytes.ts";
import type { RecipeContext } from "../../../../core/recipes/client-port.ts";
import { type ConfigChange, type ConfigSnapshot, configPrefix, keyIn, readConfig } from "../../../../core/recipes/config/config.ts";
import { CHANGES_MAX } from "../../../../core/recipes/config/limits.ts";
import { isHistoryGone, readUnder } from "../../../../core/recipes/follow.ts";

interface Publication {
  readonly name: string;
  readonly before: ConfigSnapshot;
  readonly wanted: ReadonlyMap<string, Bytes | null>;
  /** The wanted values that differ. */
  readonly changes: readonly ConfigChange[];
}

/** Returns writes of the wanted values that readers may hold back. Each requires that its key is still as it was read. */
export async function findHeldBack(context: RecipeContext, publication: Publication): Promise<ConfigChange[]> {
  const { name, before, wanted, changes } = publication;
  const changed = new Set(changes.map(({ key }) => key));
  const prefix = configPrefix(name);
  const { kvs } = await readUnder(context, prefix);
  // A key's first value is never held back.
  const replaced = new Set(kvs.filter(({ version }) => version > 1).map(({ key }) => keyIn(prefix, key)));
  const unchanged = [...before.entries].filter(([key]) => wanted.has(key) && !changed.has(key) && replaced.has(key));
  if (unchanged.length === 0) return [];

  const leftOut = new Set([...before.entries].filter(([key]) => !wanted.has(key)).map(([, { revision }]) => revision));
  // A deletion shows only in the history, which takes two reads for each revision.
  const newest = unchanged.reduce((most, [, { revision }]) => Math.max(most, revision), 0);
  if (!leftOut.has(newest) && (await deletedAt(context, name, newest)).some((key) => !wanted.has(key))) leftOut.add(newest);
  return unchanged
    .filter(([, { revision }]) => leftOut.has(revision))
    .slice(0, Math.max(0, CHANGES_MAX - changes.length))
    .map(([key, { value, revision }]) => ({ key, value, ifRevision: revision }));
}

/** The keys that a publication has deleted; none if the history no longer goes back that far. */
async function deletedAt(context: RecipeContext, name: string, revision: number): Promise<string[]> {
  try {
    const earlier = await readConfig(context, name, { revision: revision - 1 });
    const { entries } = await readConfig(context, name, { revision });
    return [...earlier.entries.keys()].filter((key) => !entries.has(key));
  } catch (error) {
    if (isHistoryGone(error)) return [];
    throw error;
  }
}
