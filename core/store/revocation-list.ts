/**
 * The list of revoked scoped tokens. Each entry is a key whose lease expires after the token does, so the list needs no cleanup.
 *
 *     /quorate/tokens/revoked/<id>                          the name of the user who revoked it
 *     /quorate/tokens/revoked/derived/<id>/<digest>/…       the same for a derived token, with a digest of each added block
 *
 * Since state-machine version 8, the rules in this file are replicated behaviour: only administrators change the list, and a full store
 * still accepts entries. Changing them requires a new version (see state-machine-version.ts).
 */
import { type Bytes, EMPTY, ZERO, ascii, prefixEnd } from "../bytes/bytes.ts";
import { QuorateError } from "../errors.ts";
import { touchCommand } from "./auth/touched-keys.ts";
import type { CommandBody, KeyRange, LeaseId, RangeRequest, RangeResult, TxnRequest } from "./command.ts";
import type { AccessCheck } from "./lease/key-set.ts";

const PREFIX = ascii("/quorate/tokens/revoked/");
/** The keys of all entries. */
export const REVOCATION_LIST: KeyRange = { key: PREFIX, end: prefixEnd(PREFIX) };
/** The entries that end all tokens of a user. They have no leases. */
export const GENERATIONS_PREFIX = ascii(`${PREFIX}users/`);
/** A full store accepts entries until the list has this many, which need a few megabytes. */
export const REVOCATIONS_WHEN_FULL_MAX = 10_000;
/** Maximum size of the key and the value of an entry that a full store accepts. */
const ENTRY_BYTES_MAX = 512;

/** What the rules read from a store. */
export interface ListReader {
  range(request: RangeRequest): RangeResult;
}

/** Returns keys of a lease, including one that `access` does not cover if there is any. */
export type LeasedKeysOf = (lease: LeaseId, access: AccessCheck) => readonly Bytes[];

const overlaps = ({ key, end }: KeyRange): boolean =>
  key.startsWith(PREFIX) || (end !== EMPTY && key < PREFIX && (end === ZERO || end > PREFIX));

const OUTSIDE_LIST: AccessCheck = { name: "outside of the revocation list", covers: (range) => !overlaps(range) };

/** The number of entries, or of those in a range. */
export function countRevocations(store: ListReader, range: KeyRange = REVOCATION_LIST): number {
  const filters = { minModRevision: 0, maxModRevision: 0, minCreateRevision: 0, maxCreateRevision: 0 };
  return store.range({
    ...range,
    ...filters,
    limit: 0,
    revision: 0,
    sortOrder: "none",
    sortTarget: "key",
    keysOnly: false,
    countOnly: true,
  }).count;
}

/** The number of entries for single tokens, each of which has a lease. */
export function countExpiringRevocations(store: ListReader): number {
  return countRevocations(store) - countRevocations(store, { key: GENERATIONS_PREFIX, end: prefixEnd(GENERATIONS_PREFIX) });
}

/**
 * Refuses a command that would write or delete entries, directly or through their leases. Call it for everyone but administrators.
 * @param hasEntries whether the list has entries. A range that includes an empty list may be deleted
 * @throws QuorateError permissionDenied
 */
export function checkKeepsRevocations(command: CommandBody, keysOf: LeasedKeysOf, hasEntries: () => boolean): void {
  // When a directory of v2 expires, it takes the entries with it that were added in the meantime.
  if (command.kind === "v2" && command.ttlSeconds !== null && PREFIX.startsWith(`${command.path}/`)) throw errListProtected();
  touchCommand(
    command,
    (lease) => keysOf(lease, OUTSIDE_LIST),
    (need, range, by) => {
      if (need === "read" || !overlaps(range)) return;
      const deletes = by?.op === "delete" || (by?.op === "v2" && by.method === "delete");
      if (range.key.startsWith(PREFIX) || (deletes && hasEntries())) throw errListProtected();
    },
  );
}

function errListProtected(): QuorateError {
  const message = `etcdserver: permission denied: the request includes the revoked tokens under ${PREFIX}, which only an administrator may change`;
  return new QuorateError("permissionDenied", "permissionDenied", message);
}

/** Whether a transaction only adds one small entry with its lease, and a full store has room for that. */
export function isRevocationWithinLimit({ success, failure, extras }: TxnRequest, store: ListReader): boolean {
  const [put] = success;
  if (success.length !== 1 || failure.length > 0 || put?.op !== "put" || !put.key.startsWith(PREFIX)) return false;
  if (put.key.length + put.value.length > ENTRY_BYTES_MAX || extras?.grants?.length !== 1 || extras.grants[0]!.id !== put.lease)
    return false;
  return countRevocations(store, { key: put.key, end: EMPTY }) === 0 && countRevocations(store) < REVOCATIONS_WHEN_FULL_MAX;
}
