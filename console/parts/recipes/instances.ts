/** Service instances, read from the keys of the recipe. Their status is decided by the recipe too, so that it is the same as in the API. */
import { nameOfSegment } from "../../../core/recipes/names.ts";
import { type Bytes } from "../../../core/bytes/bytes.ts";
import { type Labels, labelEntries, mapLabels } from "../../../core/recipes/registry/instance-labels.ts";
import { entryIn } from "../../../core/recipes/registry/registry.ts";
import { type Instance as Registered, instanceOf } from "../../../core/recipes/registry/services.ts";
import type { StoredKey } from "../keys/use-keys.ts";
import { isInMaintenance } from "../../../core/recipes/registry/maintenance.ts";

export interface Instance extends Pick<Registered, "id" | "status" | "checked" | "weight">, Labels {
  readonly stored: StoredKey;
  readonly service: string;
  readonly address: string;
  readonly inMaintenance: boolean;
}

/** Parse cache: there may be thousands of keys, of which few change at a time. */
const known = new WeakMap<StoredKey, readonly Instance[]>();

/** Returns an empty list for keys that are not instances, such as the note about the last instance that left. */
export function instanceIn(stored: StoredKey): readonly Instance[] {
  let found = known.get(stored);
  if (found === undefined) known.set(stored, (found = readInstance(stored)));
  return found;
}

function readInstance(stored: StoredKey): readonly Instance[] {
  const { key, value, lease = "0", created, revision } = stored;
  const prefix = /^\/quorate\/services\/([^/]*)\//.exec(key);
  if (prefix === null) return [];
  const kv = { key, value, lease, createRevision: created, modRevision: Number(revision), version: 1 };
  const entry = entryIn(prefix[0] as Bytes, kv);
  const instance = entry && instanceOf(entry);
  if (instance === undefined) return [];
  const { id, status, checked, weight, scheme, port } = instance;
  const address = `${scheme === undefined ? "" : `${scheme}://`}${instance.address}${port === undefined ? "" : `:${port}`}`;
  const inMaintenance = isInMaintenance(entry!.value);
  const labels = mapLabels((label) => instance[label]);
  return [{ stored, service: nameOfSegment(prefix[1]!), id, status, checked, weight, address, ...labels, inMaintenance }];
}

/** Whether a search finds an instance. */
export function mentions(instance: Instance, wanted: string): boolean {
  const labels = labelEntries(instance).map(([, text]) => text);
  return [instance.id, instance.status, instance.address, ...labels].some((text) => text.includes(wanted));
}
