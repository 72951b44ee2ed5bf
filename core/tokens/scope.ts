/**
 * What a scoped token allows, as ranges of keys. An entry such as `locks:deploy-*:acquire` contains a kind, a name or its beginning, and
 * verbs. It is translated to the keys that the recipe of this kind stores under `/quorate` (docs/guides/access-control.md). Since all views end up reading
 * and writing keys, they enforce it without knowing about recipes.
 */
import { type Bytes, EMPTY, ZERO } from "../bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../bytes/utf8.ts";
import { errBadField } from "../errors.ts";
import type { AllowedRequest, VerifiedToken } from "./scoped-token.ts";

/**
 * How a request changes keys. This distinguishes the verbs of a recipe: a queue's producer appends keys, and a consumer deletes them.
 *
 * - `append`: new keys whose names the store completes
 * - `create`: a key, on condition that it does not exist
 * - `put`: a key, whether it exists or not
 * - `manage`: operations that keys cannot express, such as transferring leadership
 * - `write`: any of these
 */
export type Change = "append" | "create" | "put" | "delete" | "manage";
export type Need = "read" | "write" | Change;

/** A range as in etcd: an empty `end` means the single key, and one zero byte means all keys from `key` on. */
interface Range {
  readonly key: Bytes;
  readonly end: Bytes;
}

/**
 * Allowed changes, by the key's suffix after the name: `""` is the name's own key, `/a/` is a prefix, and `/a` is one key. `/*` matches all
 * keys except settings, which begin with a dot.
 */
type Changes = Readonly<Record<string, readonly Change[]>>;

const ANY: readonly Change[] = ["append", "create", "put", "delete", "manage"];
const KEEP: readonly Change[] = ["create", "put", "delete"];
/** A key that counts or decides something, and must not disappear. */
const SET: readonly Change[] = ["create", "put"];
/** A wait-queue entry. */
const WAITER: readonly Change[] = ["append", "create", "put", "delete"];
const ALL: Changes = { "": ANY, "/": ANY };

/** Where the keys of each kind are stored, and what each verb may change. Every verb may read all keys of the name. */
const KINDS: Readonly<Record<string, { readonly at: string; readonly also?: string; readonly verbs: Readonly<Record<string, Changes>> }>> =
  {
    services: { at: "services", verbs: { read: {}, register: { "/": KEEP } } },
    config: {
      at: "config",
      also: "config-acks",
      verbs: { read: {}, publish: { "/*": KEEP }, acknowledge: { "acks/": KEEP }, manage: { ...ALL, "acks/": ANY } },
    },
    pools: { at: "lb", verbs: { read: {}, report: { "/": KEEP } } },
    topics: { at: "topics", verbs: { read: {}, publish: { "/e/": ["append", "delete"] }, consume: { "/c/": KEEP }, manage: ALL } },
    tasks: { at: "tasks", verbs: { read: {}, direct: { "/spec": SET }, report: { "/p/": KEEP, "/w/": KEEP }, manage: ALL } },
    locks: { at: "locks", verbs: { read: {}, acquire: { "/": WAITER } } },
    rwlocks: { at: "rw", verbs: { read: {}, acquire: { "/": WAITER } } },
    semaphores: { at: "sem", verbs: { read: {}, acquire: { "/limit": ["create"], "/h/": WAITER, "/s/": WAITER }, manage: ALL } },
    barriers: { at: "barriers", verbs: { read: {}, close: { "": ["create"] }, open: { "": ["delete"] } } },
    rendezvous: { at: "rendezvous", verbs: { read: {}, enter: { "/": KEEP } } },
    queues: {
      at: "queues",
      verbs: {
        read: {},
        put: { "/i/": ["append"], "/d/": ["append"], "/n/": SET, "/len": SET, "/condition": ["put"] },
        take: { "/i/": KEEP, "/d/": KEEP, "/f/": KEEP, "/g/": KEEP, "/x/": SET, "/condition": ["put"] },
        manage: ALL,
      },
    },
    schedules: { at: "schedules", verbs: { read: {}, manage: ALL } },
    subscriptions: { at: "subscriptions", verbs: { read: {}, manage: ALL } },
    elections: { at: "elections", verbs: { read: {}, campaign: { "/": WAITER }, manage: ALL } },
    groups: { at: "groups", verbs: { read: {}, join: { "/": KEEP } } },
    counters: { at: "counters", verbs: { read: {}, add: { "": SET, "/": SET }, manage: ALL } },
    limits: { at: "limits", verbs: { read: {}, take: { "/*": KEEP }, manage: ALL } },
    fences: { at: "fences", verbs: { read: {}, advance: { "": SET } } },
  };

/** The kinds that an entry can contain, each with its verbs, for programs that create entries. */
export const TOKEN_VERBS: Readonly<Record<string, readonly string[]>> = {
  kv: ["read", "write"],
  ...Object.fromEntries(Object.entries(KINDS).map(([kind, { verbs }]) => [kind, Object.keys(verbs)])),
};

/** Whether an entry allows an access to all keys with this prefix. */
type Grant = (need: Need, common: Common) => boolean;

/** Memory used by a grant, excluding its name. */
const GRANT_BYTES = 500;

export class Scope {
  /** The entries of each restriction. Tokens with equal entries have the same permissions. */
  readonly entries: readonly (readonly string[])[];
  readonly #blocks: readonly (readonly Grant[])[];
  readonly #requests: readonly AllowedRequest[];
  readonly #notBefore: number;
  readonly #expires: number;

  /** @throws QuorateError badField for an unknown entry, because guessing what it allows would be unsafe */
  constructor({ restrictions }: Pick<VerifiedToken, "restrictions">) {
    this.entries = restrictions.flatMap(({ allow }) => (allow === undefined ? [] : [allow]));
    this.#blocks = restrictions.flatMap(({ allow }) => (allow === undefined ? [] : [allow.map(grantOf)]));
    this.#requests = restrictions.flatMap(({ act }) => act ?? []);
    this.#notBefore = Math.max(0, ...restrictions.map(({ nbf }) => nbf ?? 0));
    this.#expires = Math.min(Infinity, ...restrictions.map(({ exp }) => exp ?? Infinity));
  }

  /** Approximate memory use, excluding the names. */
  get bytes(): number {
    return GRANT_BYTES * this.#blocks.flat().length;
  }

  /** In seconds since 1970; Infinity if it does not expire. */
  get expires(): number {
    return this.#expires;
  }

  /** @param wallMs milliseconds since 1970 */
  isInTime(wallMs: number): boolean {
    return wallMs >= this.#notBefore * 1000 && wallMs < this.#expires * 1000;
  }

  /** Whether the token is valid for this request. @param request undefined if requests cannot be distinguished by method and path */
  allowsAct(request: AllowedRequest | undefined): boolean {
    return this.#requests.every((one) => request !== undefined && one.method === request.method && one.path === request.path);
  }

  /** Whether the token is valid for a single request, as in a presigned link. */
  get isForOneRequest(): boolean {
    return this.#requests.length > 0;
  }

  /** Whether every block allows the access to all keys of the range. */
  permits(need: Need, range: Range): boolean {
    const common = commonOf(range);
    return this.#blocks.every((grants) => grants.some((grant) => grant(need, common)));
  }
}

/** Checks the entries of `allow`. @throws QuorateError badField */
export function checkEntries(allow: readonly string[]): void {
  for (const entry of allow) grantOf(entry);
}

/** @throws QuorateError badField */
function grantOf(entry: string): Grant {
  const [first, last] = [entry.indexOf(":"), entry.lastIndexOf(":")];
  const [kind, name, list] = [entry.slice(0, first), entry.slice(first + 1, last), entry.slice(last + 1)];
  if (first < 0 || first === last || name === "") throw errBadEntry(entry, "it must have the form kind:name:verb,verb");
  if (name.slice(0, -1).includes("*")) throw errBadEntry(entry, "* is only allowed at the end of the name");
  const verbs = new Set(list.split(","));
  return kind === "kv" ? keyGrant(entry, name, verbs) : recipeGrant(entry, kind, name, [...verbs]);
}

function keyGrant(entry: string, name: string, verbs: ReadonlySet<string>): Grant {
  for (const verb of verbs) if (verb !== "read" && verb !== "write") throw errBadEntry(entry, "the verb must be read or write");
  const [reads, writes, isWild] = [verbs.has("read"), verbs.has("write"), name.endsWith("*")];
  const key = percentDecoded(entry, name.replace(/\*$/, ""));
  return (need, { text, isKey }) => (need === "read" ? reads : writes) && (isWild ? text.startsWith(key) : isKey && text === key);
}

function recipeGrant(entry: string, kind: string, name: string, verbs: readonly string[]): Grant {
  const known = Object.hasOwn(KINDS, kind) ? KINDS[kind] : undefined;
  if (known === undefined) throw errBadEntry(entry, `the kind must be one of kv, ${Object.keys(KINDS).join(", ")}`);
  if (verbs.some((verb) => !Object.hasOwn(known.verbs, verb)))
    throw errBadEntry(entry, `the verb must be one of ${Object.keys(known.verbs).join(", ")}`);
  if (name.includes("/")) throw errBadEntry(entry, "the name must not contain a slash; write %2F instead");
  const isWild = name.endsWith("*");
  const encoded = encodeURIComponent(utf8Decode(percentDecoded(entry, name.replace(/\*$/, ""))));
  const segment = !isWild && /^\.\.?$/.test(encoded) ? encoded.replaceAll(".", "%2E") : encoded; // as core/recipes/names.ts
  const own = `/quorate/${known.at}/${segment}`;
  const acks = known.also === undefined ? undefined : `/quorate/${known.also}/${segment}`;
  const changes = verbs.filter((verb) => verb !== "read").map((verb) => known.verbs[verb]!);
  // Dedup records are stored separately.
  const dedupPrefix = changes.length === 0 ? undefined : `/quorate/dedup/${kind}/${segment}${isWild ? "" : "/"}`;
  // The secrets of a queue's target are stored separately too. No other verb may read them.
  const secrets = kind === "queues" && verbs.includes("manage") ? `/quorate/targets/${segment}` : undefined;
  return (need, { text, isKey }) => {
    if (secrets !== undefined && (isWild ? text.startsWith(secrets) : isKey && text === secrets)) return true;
    if (dedupPrefix !== undefined && text.startsWith(dedupPrefix)) return need === "read" || need === "write" || need === "create";
    const head = text.startsWith(own) ? own : acks !== undefined && text.startsWith(acks) ? acks : undefined;
    if (head === undefined) return false;
    const slash = text.indexOf("/", head.length);
    const rest = slash < 0 ? "" : text.slice(slash);
    if (!isWild && text.length - rest.length !== head.length) return false;
    if (need === "read") return isWild || isKey || rest !== "";
    return changes.some((ofVerb) =>
      Object.entries(ofVerb).some(([at, may]) => {
        const isOfAcks = at.startsWith("acks");
        const tail = isOfAcks ? at.slice("acks".length) : at;
        return isOfAcks === (head === acks) && (need === "write" || may.includes(need)) && covers(tail, rest, isKey);
      }),
    );
  };
}

function percentDecoded(entry: string, text: string): Bytes {
  if (/%(?![0-9a-f]{2})/i.test(text)) throw errBadEntry(entry, "a percent sign must be followed by two hexadecimal digits");
  return utf8Encode(text).replace(/%(..)/g, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16))) as Bytes;
}

function errBadEntry(entry: string, why: string): Error {
  return errBadField("allow", `allow: "${entry}" is invalid: ${why}`);
}

/** The common prefix of all keys in a range. */
interface Common {
  readonly text: Bytes;
  /** Whether the range is a single key. */
  readonly isKey: boolean;
}

function commonOf({ key, end }: Range): Common {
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
