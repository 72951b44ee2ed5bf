/** The values of a configuration at an earlier revision. */
import { type Bytes, prefixEnd } from "../../../core/bytes/bytes.ts";
import { entriesAt, publicationIn, publicationsPrefix } from "../../../core/recipes/config/publications.ts";
import { prefixOf, segmentOf } from "../../../core/recipes/names.ts";
import { isCompacted } from "../../../core/recipes/retry.ts";
import { send, v3Read } from "../../api.ts";
import { type KeyValueMessage, type RangeMessage, base64Of, bytesOf } from "../../key-value.ts";
import { keysAt } from "../keys/use-keys.ts";
import { type ConfigEntry, nameIn, valuesIn } from "./config-values.ts";

/** Reads them from the store's history, or else from the last publications. @throws QuorateError `compacted` */
export async function valuesAt(name: string, revision: number, signal: AbortSignal): Promise<ConfigEntry[]> {
  const prefix = prefixOf("config", name);
  try {
    return valuesIn(prefix, await keysAt(prefix, revision, signal));
  } catch (error) {
    if (!isCompacted(error)) throw error;
    const now = await readKeys(prefix, signal);
    const values = now.kvs.flatMap(({ key, value, modRevision }) => {
      const named = nameIn(prefix, key);
      return named === undefined ? [] : [[named, { value, revision: modRevision }] as const];
    });
    const publications = (await readKeys(publicationsPrefix(name), signal)).kvs.flatMap((kv) => publicationIn(kv) ?? []);
    const entries = entriesAt(revision, { entries: new Map(values), revision: now.revision }, publications);
    if (entries === undefined) throw error;
    const keys = Array.from(entries, ([key, one]) => ({
      key: (prefix + segmentOf(key).replace(/^\./, "%2E")) as Bytes,
      value: one.value,
      revision: `${one.revision}`,
    }));
    return valuesIn(
      prefix,
      keys.sort((a, b) => (a.key < b.key ? -1 : 1)),
    );
  }
}

async function readKeys(prefix: Bytes, signal: AbortSignal) {
  const range = { key: base64Of(prefix), range_end: base64Of(prefixEnd(prefix)) };
  const { kvs = [], header } = await send<RangeMessage>(v3Read("kv/range", range), signal);
  const decode = ({ key, value = "", mod_revision }: KeyValueMessage) => ({
    key: bytesOf(key),
    value: bytesOf(value),
    modRevision: Number(mod_revision),
  });
  return { kvs: kvs.map(decode), revision: Number(header?.revision) };
}
