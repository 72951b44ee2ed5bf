/**
 * The key ranges that a restricted user may read. Pages show these instead of an error, and are hidden if there are none. The server still
 * authorises every request.
 */
import { type Bytes, EMPTY, ZERO, successor } from "../../../core/bytes/bytes.ts";
import { type Entry, entriesIn, parseEntry, readableRangesOf } from "../../../client/tokens/entries.ts";
import { isQuorateError } from "../../../core/errors.ts";
import { v3Read, send } from "../../api.ts";
import { bytesOf, rangeUnder } from "../../key-value.ts";
import { token, user } from "../../state.ts";
import { type Permission, entryOf } from "../auth/permission.ts";
import { type Range, disjoint, under } from "./ranges.ts";

const ALL: Range = { key: ZERO, end: ZERO };

/** How long the ranges of a restricted user are cached. */
const RESTRICTED_MS = 5_000;

/** The keys that the user may read, for each token. */
const known = new Map<string, Promise<readonly Range[]>>();

function readableRanges(): Promise<readonly Range[]> {
  const of = token.value;
  let found = known.get(of);
  if (found === undefined) {
    known.clear();
    known.set(of, (found = of === "" ? Promise.resolve([ALL]) : findRanges()));
    const forget = (): void => void known.delete(of);
    // A restricted user may be granted more. Failures are not cached.
    found.then(([first]) => first !== ALL && user.value !== "" && setTimeout(forget, RESTRICTED_MS), forget);
  }
  return found;
}

/** @throws QuorateError */
async function findRanges(): Promise<readonly Range[]> {
  try {
    await send(v3Read("kv/range", { ...rangeUnder(EMPTY), count_only: true }));
    return [ALL];
  } catch (error) {
    if (!isQuorateError(error) || error.reason !== "permissionDenied") throw error;
  }
  if (user.value === "") return scopeOf(token.value);
  const permissions = await ownPermissions();
  const ranges = permissions
    .filter((one) => one.permType !== "WRITE" && entryOf(one) === undefined)
    .map(({ key = "", range_end = "" }) => rangeOf(bytesOf(key), bytesOf(range_end)));
  const entries = entriesIn(permissions.map(({ key = "", range_end = "" }) => ({ key: bytesOf(key), end: bytesOf(range_end) })));
  return [...ranges, ...rangesOfEntries(entries)];
}

const rangeOf = (key: Bytes, end: Bytes): Range => ({ key, end: end === EMPTY ? successor(key) : end });

/** Users may always read their own roles. @throws QuorateError */
async function ownPermissions(): Promise<readonly Permission[]> {
  const { roles = [] } = await send<{ readonly roles?: readonly string[] }>(v3Read("auth/user/get", { name: user.value }));
  const all = await Promise.all(roles.map((role) => send<{ readonly perm?: readonly Permission[] }>(v3Read("auth/role/get", { role }))));
  return all.flatMap(({ perm = [] }) => perm);
}

/** The key ranges of a scoped token: see docs/guides/access-control.md. If it was narrowed several times, its last restriction is the narrowest. */
async function scopeOf(text: string): Promise<readonly Range[]> {
  const { isScopedToken, readToken } = await import("../../../client/tokens/tokens.ts");
  if (!isScopedToken(text)) return [];
  const allowed = readToken(text).restrictions.findLast(({ allow }) => allow !== undefined)?.allow ?? [];
  return rangesOfEntries(allowed.map(parseEntry));
}

const rangesOfEntries = (entries: readonly Entry[]): Range[] => entries.flatMap(readableRangesOf).map(({ key, end }) => rangeOf(key, end));

/**
 * The readable ranges under a prefix.
 * @returns the whole prefix if none is readable, so that the request fails with a permission error
 * @throws QuorateError
 */
export async function readableUnder(prefix: Bytes): Promise<readonly [Range, ...Range[]]> {
  const [first, ...rest] = await readableIn(prefix);
  return first === undefined ? [under(prefix)] : [first, ...rest];
}

/** @throws QuorateError */
export async function readableIn(prefix: Bytes): Promise<readonly Range[]> {
  const whole = under(prefix);
  const isBefore = (a: Bytes, b: Bytes): boolean => (a === ZERO ? false : b === ZERO || a < b); // compares range ends
  const parts = (await readableRanges()).map(({ key, end }) => ({
    key: key > whole.key ? key : whole.key,
    end: isBefore(end, whole.end) ? end : whole.end,
  }));
  return disjoint(parts.filter(({ key, end }) => end === ZERO || key < end));
}
