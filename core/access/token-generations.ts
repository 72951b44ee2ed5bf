/**
 * Ends all scoped tokens of a user, although the store keeps no list of them. The ID of a token contains its user's generation at the time
 * of issue, so no clock decides which tokens are the earlier ones. Each revocation or rotation begins a new generation.
 *
 *     /quorate/tokens/revoked/users/<name>    `Generations` as JSON
 *
 * The key is in the revocation list, which only administrators can change and which streams and jobs already watch.
 */
import type { Bytes } from "../bytes/bytes.ts";
import { utf8Encode } from "../bytes/utf8.ts";
import type { RecipeContext } from "../recipes/client-port.ts";
import { modifiedAt, oneKey, putOp, readOf, txnOf } from "../recipes/requests.ts";
import { objectIn } from "../recipes/stored.ts";
import { GENERATIONS_PREFIX } from "../store/revocation-list.ts";
import type { StoreView } from "../store/store-view.ts";
import { readKey } from "../replica/read-keys.ts";

export { GENERATIONS_PREFIX };

export interface Generations {
  /** The generation of new tokens. */
  readonly current: number;
  /** Tokens of lower generations are revoked, which also stops their jobs. */
  readonly revokedBelow: number;
  /** Tokens of lower generations expire at these times. Their jobs keep running. `ownerTags` are those that the rotation has replaced. */
  readonly deadlines: readonly { readonly below: number; readonly atMs: number; readonly ownerTags?: readonly string[] }[];
  /**
   * Tokens of lower generations that a user has made for themselves have ended with a new password. Their jobs keep running. The key is
   * empty for this user, and otherwise the administrator of the default store who has acted as this user.
   */
  readonly selfIssuedBelow?: Readonly<Record<string, number>> | undefined;
  /** The earliest expiry among the current tokens that an administrator has issued for the user. Any of them may be in use. */
  readonly expiresAtMs?: number;
  /** The latest expiry among them, without temporary ones; 0 if there are only such. Releases before 0.9 omit it. */
  readonly lastExpiresAtMs?: number;
  /** The tags of those administrators: see token-owners.ts. A revoked tag stays until the next token is issued. */
  readonly ownerTags?: readonly string[];
  /** Only in the records of token-owners.ts. */
  readonly owner?: TokenOwner;
}

/** The administrator who has obtained a token that acts as another user. */
export interface TokenOwner {
  readonly name: string;
  /** Whether this is a user of the default store, and the token belongs to a namespace. */
  readonly isOfMain: boolean;
}

const INITIAL: Generations = { current: 0, revokedBelow: 0, deadlines: [] };

const userKey = (user: string): Bytes => utf8Encode(GENERATIONS_PREFIX + user);
const parse = (value: Bytes | undefined): Generations => (value === undefined ? INITIAL : { ...INITIAL, ...objectIn(value) });

/** Reads this member's copy. */
export function readGenerations(store: StoreView, user: string): Generations {
  return parse(readKey(store, userKey(user))?.value);
}

/** Changes a user's generations by compare-and-swap, and returns the new value. */
export async function updateGenerations(
  { store }: RecipeContext,
  user: string,
  change: (before: Generations) => Generations,
): Promise<Generations> {
  const key = userKey(user);
  for (;;) {
    const [kv] = (await store.range(readOf(oneKey(key)))).kvs;
    const after = change(parse(kv?.value));
    const request = txnOf([modifiedAt(key, kv?.modRevision ?? 0)], [putOp(key, utf8Encode(JSON.stringify(after)))]);
    if ((await store.txn(request)).succeeded) return after;
  }
}

/** A restored store does not know the generations that began after its backup. Skipping ahead to the time ends those as well. */
const nextGeneration = (current: number, nowMs: number): number => Math.max(current + 1, Math.floor(nowMs));

/** Revokes all tokens issued so far. */
export function revokeGenerations({ current }: Generations, nowMs: number): Generations {
  const next = nextGeneration(current, nowMs);
  return { current: next, revokedBelow: next, deadlines: [] };
}

/** Ends the tokens that one maker has issued so far. @param maker a key of `selfIssuedBelow` */
export function endSelfIssued(before: Generations, maker: string, nowMs: number): Generations {
  const current = nextGeneration(before.current, nowMs);
  return { ...before, current, selfIssuedBelow: { ...before.selfIssuedBelow, [maker]: current } };
}

/** Lets all tokens issued so far expire after the overlap, unless an earlier rotation ends them sooner. */
export function rotateGenerations(before: Generations, nowMs: number, overlapMs: number): Generations {
  const { current, revokedBelow, deadlines, selfIssuedBelow, ownerTags = [] } = before;
  // The last deadline that has passed covers all before it.
  const passed = deadlines.findLastIndex(({ atMs }) => atMs <= nowMs);
  const added = { below: nextGeneration(current, nowMs), atMs: Math.floor(nowMs + overlapMs), ...(ownerTags.length > 0 && { ownerTags }) };
  return { current: added.below, revokedBelow, selfIssuedBelow, deadlines: [...deadlines.slice(Math.max(0, passed)), added] };
}

/** Combines the stored values of two stores, so that each token ends as soon as either of them ends it. */
export function mergeGenerations(existing: Bytes, added: Bytes): Bytes {
  const [a, b] = [parse(existing), parse(added)];
  const deadlines = new Map([...a.deadlines, ...b.deadlines].map((one) => [`${one.below} ${one.atMs}`, one]));
  // Of two entries with the same key, the last one counts.
  const ends = [a, b].flatMap((one) => Object.entries(one.selfIssuedBelow ?? {})).toSorted(([, one], [, other]) => one - other);
  const merged: Generations = {
    ...(a.current > b.current ? a : b),
    revokedBelow: Math.max(a.revokedBelow, b.revokedBelow),
    deadlines: [...deadlines.values()].toSorted((one, other) => one.below - other.below),
    ...(ends.length > 0 && { selfIssuedBelow: Object.fromEntries(ends) }),
  };
  return utf8Encode(JSON.stringify(merged));
}

/** When the tokens of a generation become invalid, in milliseconds since 1970; Infinity if only their own expiry ends them. */
export function generationEndMs({ revokedBelow, deadlines }: Generations, generation: number): number {
  if (generation < revokedBelow) return -Infinity;
  return deadlines.reduce((endMs, { below, atMs }) => (generation < below ? Math.min(endMs, atMs) : endMs), Infinity);
}
