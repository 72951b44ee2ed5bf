/** Parses the values of registry entries on a member, which retains many of them but never looks into the user's own JSON. */
import { utf8Decode } from "../../bytes/utf8.ts";
import { type Steps, unsliced } from "../../flow/steps.ts";
import { NESTING_MAX } from "../../json-text.ts";
import { shapeOf, syntaxErrorOf } from "../../json/dense-json.ts";
import { outlineOf, withParts } from "../../json/shallow-json.ts";
import { type UserMembers, parseUserJson } from "../../json/user-json.ts";
import type { KeyValue } from "../../store/command.ts";
import { kindPrefix } from "../names.ts";
import type { EntryKey, Value } from "./registry.ts";

/** The members of an entry that hold JSON of the user. */
export const ENTRY_MEMBERS: UserMembers = ["meta", "data"];

/** Up to this size, a value is parsed completely, which is quicker. */
const PLAIN_BYTES = 1_024;
/** The objects and arrays of an instance that a member uses. */
const OF_INSTANCE = ["tags", "check", "checked", "maintenance"];
const SERVICES = kindPrefix("services");

type Stored = Pick<KeyValue, "key" | "value">;

/** Whether `valueOf` leaves parts of this value unparsed. */
export const isBulky = ({ value }: Stored): boolean => value.length > PLAIN_BYTES;

const keptIn = ({ key }: Stored): readonly string[] => (key.startsWith(SERVICES) ? OF_INSTANCE : []);

/** Like `objectIn`. In a bulky value, the user's objects and arrays are stand-ins: see shallow-json.ts. */
export function* valueOf(kv: Stored): Steps<Value | undefined> {
  const text = utf8Decode(kv.value);
  if (!/^\s*\{/.test(text)) return undefined;
  const { depth } = yield* shapeOf(text, NESTING_MAX);
  if (depth > NESTING_MAX || (yield* syntaxErrorOf(text)) !== undefined) return undefined;
  if (!isBulky(kv)) return (yield* parseUserJson(text, ENTRY_MEMBERS)) as Value;
  const outline = yield* outlineOf(text, keptIn(kv));
  const { long } = yield* shapeOf(outline.text, NESTING_MAX);
  return yield* withParts((yield* parseUserJson(outline.text, ENTRY_MEMBERS, long)) as Value, outline.parts, keptIn(kv));
}

/** For code that cannot yield, and passes no `meta` on: a bulky value gets placeholders for the user's JSON, which is only skipped. */
export function withoutUserJson(kv: KeyValue): EntryKey {
  return isBulky(kv) ? { ...pickKey(kv), value: unsliced(outlineOf(kv.value, keptIn(kv))).text as KeyValue["value"] } : kv;
}

/** Everything but the value. */
export function pickKey({ key, lease, version, createRevision, modRevision }: KeyValue): Omit<KeyValue, "value"> {
  return { key, lease, version, createRevision, modRevision };
}
