/** The values of a configuration, read from its keys. */
import { nameOfSegment } from "../../../core/recipes/names.ts";
import { shown, decodeIfUtf8 } from "../../key-value.ts";
import { isJson, spacedJson } from "../format.ts";
import type { StoredKey } from "../keys/use-keys.ts";

export interface ConfigEntry {
  readonly key: string;
  /** As it is stored. JSON, unless another program wrote it. */
  readonly text: string;
  readonly isJson: boolean;
  /** Revision of the last change. */
  readonly revision: number;
}

/** Reads the stored text, because the JSON of the API rounds large numbers. */
export function valuesIn(prefix: string, keys: readonly Pick<StoredKey, "key" | "value" | "revision">[]): ConfigEntry[] {
  return keys.flatMap(({ key, value, revision }) => {
    const name = nameIn(prefix, key);
    if (name === undefined) return [];
    const text = decodeIfUtf8(value);
    const isValid = text !== undefined && isJson(text);
    return [{ key: name, text: isValid ? text : shown(value), isJson: isValid, revision: Number(revision) }];
  });
}

/** The name of the value in a stored key; undefined for keys that are not values. */
export function nameIn(prefix: string, key: string): string | undefined {
  const segment = key.slice(prefix.length);
  return segment === ".schema" || segment.includes("/") ? undefined : nameOfSegment(segment);
}

/** A whole configuration as JSON, to compare two states of it. */
export const allOf = (values: readonly ConfigEntry[]): string =>
  spacedJson(
    `{${values.map(({ key, text, isJson: isValid }) => `${JSON.stringify(key)}:${isValid ? text : JSON.stringify(text)}`).join()}}`,
  );
