/**
 * Entries of tokens and roles, as ranges of keys. An entry such as `locks:deploy-*:acquire` contains a kind, a name or its beginning, and
 * verbs. It is translated to the keys that the recipe of this kind stores under `/quorate` (verbs.ts). Since all APIs end up reading and
 * writing keys, they enforce it without knowing about recipes.
 */
import { type Bytes, EMPTY, ZERO, prefixEnd } from "../bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../bytes/utf8.ts";
import { errBadField } from "../errors.ts";
import type { KeyRange } from "../store/command.ts";
import { KINDS, type Kind, type Need, TOKEN_VERBS } from "./verbs.ts";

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
  const spelt =
    keys === undefined
      ? name.replace(/[^ -~]|[%*]/g, percentEncoded)
      : decodeURIComponent(name).replace(/[%*/]|[^ -\uffff]/g, percentEncoded);
  return verbs.map((verb) => `${kind}:${spelt}${isWild ? "*" : ""}:${verb}`);
}

/** Whether an entry allows an access to all keys with this prefix. */
export function entryPermits({ name, isWild, verbs, keys }: Entry, need: Need, { text, isKey }: Common): boolean {
  if (keys === undefined)
    return verbs.includes(need === "read" ? "read" : "write") && (isWild ? text.startsWith(name) : isKey && text === name);
  const { recipe, own, acks, dedup, secrets } = keys;
  if (secrets !== undefined && (isWild ? text.startsWith(secrets) : isKey && text === secrets)) return true;
  if (dedup !== undefined && text.startsWith(dedup)) return isForDedupRecords(need);
  const head = text.startsWith(own) ? own : acks !== undefined && text.startsWith(acks) ? acks : undefined;
  if (head === undefined) return false;
  const slash = text.indexOf("/", head.length);
  const rest = slash < 0 ? "" : text.slice(slash);
  if (!isWild && text.length - rest.length !== head.length) return false;
  if (need === "read") return isWild || isKey || rest !== "";
  for (const verb of verbs) {
    const changes = recipe.verbs[verb]!;
    for (const at of Object.keys(changes)) {
      const isOfAcks = at.startsWith("acks");
      const tail = isOfAcks ? at.slice("acks".length) : at;
      if (isOfAcks === (head === acks) && covers(tail, rest, isKey) && (need === "write" || changes[at]!.includes(need))) return true;
    }
  }
  return false;
}

/** Recipes read and create dedup records, and never change or delete one. */
export const isForDedupRecords = (need: Need): boolean => need === "read" || need === "write" || need === "create";

/** The keys that an entry allows to read, without dedup records and secrets. */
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

/** @param tail see `Changes` @param rest what follows the name */
function covers(tail: string, rest: string, isKey: boolean): boolean {
  if (tail === "/*") return rest.length > 1 && rest[1] !== ".";
  return tail.endsWith("/") ? rest.startsWith(tail) : isKey && rest === tail;
}

const only = (key: string): KeyRange => ({ key: key as Bytes, end: EMPTY });
const under = (prefix: string): KeyRange => ({ key: (prefix || ZERO) as Bytes, end: prefixEnd(prefix as Bytes) });

const percentEncoded = (char: string): string => `%${char.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`;

function percentDecoded(entry: string, text: string): Bytes {
  if (/%(?![0-9a-f]{2})/i.test(text)) throw errBadEntry(entry, "a percent sign must be followed by two hexadecimal digits");
  return utf8Encode(text).replace(/%(..)/g, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16))) as Bytes;
}

function errBadEntry(entry: string, why: string): Error {
  return errBadField("allow", `allow: "${entry}" is invalid: ${why}`);
}
