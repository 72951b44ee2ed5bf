/** JSON encoding of configuration values in requests, replies and events. The schemas are in config.ts. */
import type { Bytes } from "../../../../bytes/bytes.ts";
import type { RecipeContext } from "../../../../recipes/client-port.ts";
import type { ConfigSnapshot } from "../../../../recipes/config/config.ts";
import { type Steps, converted, inSlices } from "../../../../flow/steps.ts";
import { syntaxErrorOf } from "../../../../json/dense-json.ts";
import { plainTextOf } from "../../../../values/text.ts";
import { isJson } from "../../framework/json-body.ts";
import { membersOf } from "../../framework/json-members.ts";
import { JsonText, Listing } from "../../framework/long-json.ts";

/** Bytes of a value that cost as much as one list entry. */
export const ENTRY_BYTES = 1_024;

/** The texts of the values that the body of a PATCH sets. */
export function* valuesToSet(body: string): Steps<ReadonlyMap<string, string>> {
  return yield* membersOf((yield* membersOf(body)).get("set") ?? "{}");
}

/** All values, with the revision of each. */
export function snapshotToJson({ host }: RecipeContext, { revision, entries }: ConfigSnapshot): Promise<Listing> {
  const convert = function* (): Steps<Listing> {
    const revisions = new Map<string, number>();
    for (const [key, entry] of entries) yield void revisions.set(key, entry.revision);
    return new Listing({ revision, ...(yield* valuesOf(entries, ({ value }) => value)), revisions }, 2);
  };
  return inSlices(
    host,
    sizeOf(entries, ({ value }) => value),
    convert(),
  );
}

/** The values that a revision has set, and the keys that it has deleted. */
export function changeToJson({ host }: RecipeContext, revision: number, all: ReadonlyMap<string, Bytes | null>): Promise<Listing> {
  const convert = function* (): Steps<Listing> {
    const deleted = yield* converted(all, ([key, value]) => (value === null ? key : undefined));
    return new Listing({ revision, ...(yield* valuesOf(all, (value) => value)), deleted }, 2);
  };
  return inSlices(
    host,
    sizeOf(all, (value) => value),
    convert(),
  );
}

/** Large values count as several entries. */
function sizeOf<T>(entries: ReadonlyMap<string, T>, valueOf: (entry: T) => Bytes | null): number {
  let size = 0;
  for (const entry of entries.values()) size += 1 + (valueOf(entry)?.length ?? 0) / ENTRY_BYTES;
  return size;
}

/** @param valueOf returns null for entries that are left out */
function* valuesOf<T>(entries: ReadonlyMap<string, T>, valueOf: (entry: T) => Bytes | null): Steps<object> {
  const [values, others] = [new Map<string, JsonText>(), new Map<string, string>()];
  for (const [key, entry] of entries) {
    const value = valueOf(entry);
    if (value === null) continue;
    const text = plainTextOf(value);
    if (text !== undefined && (yield* isJson(text))) values.set(key, new JsonText(text));
    else {
      others.set(key, btoa(value));
      // JSON that is nested too deeply for a reply is not text.
      const isText = text !== undefined && (yield* syntaxErrorOf(text)) !== undefined;
      if (isText) values.set(key, new JsonText(JSON.stringify(text)));
    }
    yield;
  }
  return { values, ...(others.size === 0 ? {} : { bytes: others }) };
}
