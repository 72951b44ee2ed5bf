/** Selects one store of a backup that may contain namespaces. */
import { DEFAULT_NAMESPACE } from "../../../core/store/default-namespace.ts";
import { CommandError, EXIT } from "../../exit-codes.ts";
import { namesText } from "../whole-cluster.ts";
import type { SavedState } from "../../snapshot/saved-state.ts";

/** A file that may have namespaces besides its default store. */
export interface WithNamespaces {
  readonly namespaces?: ReadonlyMap<string, SavedState>;
}

/**
 * Finds a namespace in a backup.
 * @param advice how to select another store
 * @returns undefined for the default store
 * @throws CommandError if the backup does not have it
 */
export function namespaceOf({ namespaces = new Map() }: WithNamespaces, name: string, advice: string): SavedState | undefined {
  const found = namespaces.get(name);
  if (found !== undefined || name === DEFAULT_NAMESPACE) return found;
  const others = namespaces.size === 0 ? "it has only one store" : `it has the default store and ${namesText([...namespaces.keys()])}`;
  throw new CommandError(`the file has no namespace ${JSON.stringify(name)}: ${others}. Nothing was written. ${advice}`, EXIT.input);
}
