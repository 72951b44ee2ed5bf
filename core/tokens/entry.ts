/**
 * Entries of tokens and roles, as ranges of keys. An entry such as `locks:deploy-*:acquire` contains a kind, a name or its beginning, and
 * verbs. It is translated to the keys that the recipe of this kind stores under `/quorate` (verbs.ts). Since all APIs end up reading and
 * writing keys, they enforce it without knowing about recipes.
 */
import { type Bytes, EMPTY, ZERO, prefixEnd } from "../bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../bytes/utf8.ts";
import { errBadField } from "../errors.ts";
import type { KeyRange } from "../store/command.ts";
import { spellKey, spellName } from "./grant-text.ts";
import { type Changes, KINDS, type Kind, type Need, TOKEN_VERBS } from "./verbs.ts";

/** A parsed entry. */
export interface Entry {
  readonly kind: string;
  /** The key, or the name as it appears in keys; without `*`. */
  readonly name: Bytes;
  /** Whether it stands for all names that begin with `name`. */
  readonly isWild: boolean;
  readonly verbs: readonly string[];
  /** Absent for `kv`. */
  readonly keys?: RecipeKeys;
}

/** Where the keys of an entry for a recipe begin. */
interface RecipeKeys {
  readonly recipe: Kind;
  readonly own: string;
  readonly acks: string | undefined;
  /** Dedup records, for verbs that write. */
  readonly dedup: string | undefined;
  /** The last publications of a configuration, which every verb may read, and only the server writes. */
  readonly publications: string | undefined;
  /** The secrets of a queue's target, which only `manage` may read. */
  readonly secrets: string | undefined;
}

/** As in core/recipes/names.ts. */
const NAME_BYTES_MAX = 256;

/** @throws QuorateError badField */
export function parseEntry(text: string): Entry {
  const [first, last] = [text.indexOf(":"), text.lastIndexOf(":")];
  const [kind, pattern, verbs] = [text.slice(0, first), text.slice(first + 1, last), [...new Set(text.slice(last + 1).split(","))]];
  if (first < 0 || first === last || pattern === "") throw errBadEntry(text, "it must have the form kind:name:verb,verb");
  if (pattern.slice(0, -1).includes("*")) throw errBadEntry(text, "* is only allowed at the end of the name");
  if (!Object.hasOwn(TOKEN_VERBS, kind)) throw errBadEntry(text, `the kind must be one of ${Object.keys(TOKEN_VERBS).join(", ")}`);
  const known = TOKEN_VERBS[kind]!;
  if (verbs.some((verb) => !known.includes(verb)))
    throw errBadEntry(text, `the verb must be ${kind === "kv" ? "read or write" : `one of ${known.join(", ")}`}`);
  const isWild = pattern.endsWith("*");
  const decoded = percentDecoded(text, pattern.replace(/\*$/, ""));
  if (kind === "kv") return { kind, name: decoded, isWild, verbs };
  if (pattern.includes("/")) throw errBadEntry(text, "the name must not contain a slash; write %2F instead");
  const encoded = encodeURIComponent(utf8Decode(decoded));
  const name = (!isWild && /^\.\.?$/.test(encoded) ? encoded.replaceAll(".", "%2E") : encoded) as Bytes; // as core/recipes/names.ts
  const recipe = KINDS[kind]!;
  const keys = {
    recipe,
    own: `/quorate/${recipe.at}/${name}`,
    acks: recipe.also && `/quorate/${recipe.also}/${name}`,
    dedup: verbs.every((verb) => verb === "read") ? undefined : `/quorate/dedup/${kind}/${name}${isWild ? "" : "/"}`,
    publications: kind === "config" ? `/quorate/publications/${name}${isWild ? "" : "/"}` : undefined,
    secrets: kind === "queues" && verbs.includes("manage") ? `/quorate/targets/${name}` : undefined,
  };
  return { kind, name, isWild, verbs, keys };
}

/** Like `parseEntry`, for a new token or grant: it also refuses a name that no recipe can have. @throws QuorateError badField */
export function parseNewEntry(text: string): Entry {
  const entry = parseEntry(text);
  if (entry.keys !== undefined && entry.name.replace(/%../g, "_").length > NAME_BYTES_MAX)
    throw errBadEntry(text, `the name must have at most ${NAME_BYTES_MAX} bytes`);
  return entry;
}

/** The entry as one text for each verb. Different spellings of a name give the same texts. */
export function textsOf({ kind, name, isWild, verbs, keys }: Entry): string[] {
  const spelt = keys === undefined ? spellKey(name) : spellName(decodeURIComponent(name));
  return verbs.map((verb) => `${kind}:${spelt}${isWild ? "*" : ""}:${verb}`);
}

/** Whether an entry allows an access to all keys with this prefix. */
export function entryPermits(entry: Entry, need: Need, common: Common): boolean {
  const { name, isWild, verbs, keys } = entry;
  if (keys === undefined) return verbs.includes(need === "read" ? "read" : "write") && matches(name, isWild, common);
  if (keys.secrets !== undefined && matches(keys.secrets, isWild, common)) return true;
  if (keys.dedup !== undefined && common.text.startsWith(keys.dedup)) return isForDedupRecords(need);
  if (keys.publications !== undefined && common.text.startsWith(keys.publications)) return need === "read";

  const place = placeOf(keys, isWild, common);
  if (place === undefined) return false;
  // A prefix that ends with the name also contains the keys of longer names.
  if (need === "read") return isWild || place.isKey || place.suffix !== "";
  for (const verb of verbs) if (allowsChange(keys.recipe.verbs[verb]!, need, place)) return true;
  return false;
}

/** Whether the keys are exactly this one or, for an entry with `*`, all begin with it. */
function matches(key: string, isWild: boolean, { text, isKey }: Common): boolean {
  return isWild ? text.startsWith(key) : isKey && text === key;
}

/** Where keys are within the state of a recipe. */
interface Place {
  /** Whether they are among the acknowledgements of a configuration, instead of the recipe's own keys. */
  readonly isInAcks: boolean;
  /** What follows the recipe's name: nothing, or a slash and more. */
  readonly suffix: string;
  readonly isKey: boolean;
}

/** @returns undefined if the keys belong to another kind or name */
function placeOf({ own, acks }: RecipeKeys, isWild: boolean, { text, isKey }: Common): Place | undefined {
  const isInAcks = acks !== undefined && text.startsWith(acks);
  const head = isInAcks ? acks : own;
  if (!text.startsWith(head)) return undefined;
  const slash = text.indexOf("/", head.length);
  const nameEnd = slash < 0 ? text.length : slash;
  const isLongerName = nameEnd > head.length;
  if (isLongerName && !isWild) return undefined;
  return { isInAcks, suffix: text.slice(nameEnd), isKey };
}

/** @param changes those of one verb */
function allowsChange(changes: Changes, need: Exclude<Need, "read">, place: Place): boolean {
  for (const pattern of Object.keys(changes)) {
    const isAnyChangeEnough = need === "write";
    const isAllowedThere = isAnyChangeEnough || changes[pattern]!.includes(need);
    if (isAllowedThere && covers(pattern, place)) return true;
  }
  return false;
}

/** @param pattern a key of `Changes` */
function covers(pattern: string, { isInAcks, suffix, isKey }: Place): boolean {
  const isForAcks = pattern.startsWith("acks");
  if (isForAcks !== isInAcks) return false;
  const wanted = isForAcks ? pattern.slice("acks".length) : pattern;
  if (wanted === "/*") {
    // The settings of a recipe begin with a dot. A prefix that ends at the slash contains them too.
    const mayBeSetting = suffix.length <= 1 || suffix[1] === ".";
    return !mayBeSetting;
  }
  return wanted.endsWith("/") ? suffix.startsWith(wanted) : isKey && suffix === wanted;
}

/** Recipes read and create dedup records, and never change or delete one. */
export const isForDedupRecords = (need: Need): boolean => need === "read" || need === "write" || need === "create";

/** The keys that an entry allows to read, without dedup records, publications and secrets. */
export function readableRangesOf({ name, isWild, verbs, keys }: Entry): KeyRange[] {
  if (keys === undefined) return verbs.includes("read") ? [isWild ? under(name) : only(name)] : [];
  const heads = keys.acks === undefined ? [keys.own] : [keys.own, keys.acks];
  return heads.flatMap((head) => (isWild ? under(head) : keys.recipe.isOneKey ? [only(head), under(`${head}/`)] : under(`${head}/`)));
}

/** The accesses that a user needs for an entry to work. A name with `*` is represented by the lowest and the highest name that it matches. */
export function accessesOf({ name, isWild, verbs, keys }: Entry): (readonly [Need, KeyRange])[] {
  if (keys === undefined) return verbs.map((verb) => [verb === "read" ? "read" : "put", isWild ? under(name) : only(name)]);
  const { recipe, own, acks } = keys;
  const main = recipe.isOneKey ? "" : "/";
  return (isWild ? ["!", "~~"] : [""]).flatMap((end) => {
    const rangeAt = (at: string): KeyRange => {
      if (at === "acks/") return under(`${acks}${end}/`);
      return (at.endsWith("/") ? under : only)(own + end + at);
    };
    const changes = verbs.flatMap((verb) => Object.entries(recipe.verbs[verb]!));
    const needed = changes.filter(([at]) => (at === "") === (main === ""));
    const writes = needed.flatMap(([at, may]) => may.map((need) => [need, rangeAt(at)] as const));
    return [["read", rangeAt(main)] as const, ...writes];
  });
}

/** The common prefix of all keys in a range. */
export interface Common {
  readonly text: Bytes;
  /** Whether the range is a single key. */
  readonly isKey: boolean;
}

/** Computed once for a range that is checked against many entries. */
export function commonOf({ key, end }: KeyRange): Common {
  if (end === EMPTY || end === key + "\0") return { text: key, isKey: true };
  if (end === ZERO) return { text: EMPTY, isKey: false };
  let at = 0;
  while (at < key.length && at < end.length && key[at] === end[at]) at++;
  // [ab…, ac): all keys in it begin with ab.
  const isNext = end.length === at + 1 && at < key.length && end.charCodeAt(at) === key.charCodeAt(at) + 1;
  return { text: key.slice(0, isNext ? at + 1 : at) as Bytes, isKey: false };
}

const only = (key: string): KeyRange => ({ key: key as Bytes, end: EMPTY });
const under = (prefix: string): KeyRange => ({ key: (prefix || ZERO) as Bytes, end: prefixEnd(prefix as Bytes) });

function percentDecoded(entry: string, text: string): Bytes {
  if (/%(?![0-9a-f]{2})/i.test(text)) throw errBadEntry(entry, "a percent sign must be followed by two hexadecimal digits");
  return utf8Encode(text).replace(/%(..)/g, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16))) as Bytes;
}

function errBadEntry(entry: string, why: string): Error {
  return errBadField("allow", `allow: "${entry}" is invalid: ${why}`);
}
