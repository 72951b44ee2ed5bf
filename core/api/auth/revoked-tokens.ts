/**
 * The revocation list for scoped tokens. Each entry is a key whose lease expires after the token does, so the list needs no cleanup. Every
 * member looks tokens up in its local copy of the store.
 *
 *     /quorate/tokens/revoked/<id>    the name of the user who revoked it
 */
import { type Bytes, EMPTY, ZERO, ascii, prefixEnd } from "../../bytes/bytes.ts";
import { utf8Encode } from "../../bytes/utf8.ts";
import { errBadField } from "../../errors.ts";
import type { RecipeContext } from "../../recipes/client-port.ts";
import { keysUnder, oneKey, putOp, readOf, txnOf } from "../../recipes/requests.ts";
import { randomLease } from "../../recipes/session/session.ts";
import type { KeyRange } from "../../store/command.ts";
import type { StoreView } from "../../store/store-view.ts";

const PREFIX = ascii("/quorate/tokens/revoked/");
const END = prefixEnd(PREFIX);
/** Tolerated clock skew between members. */
const MARGIN_SECONDS = 300;
const ID = /^[0-9a-f]{16}(?:-([0-9a-z]{1,9}))?$/;

/** Creates the ID of a token. It contains the time of expiry, so that the ID alone is enough to revoke the token. */
export function tokenId(random: string, expSeconds: number): string {
  return `${random}-${expSeconds.toString(36)}`;
}

/** Returns when a token expires, in seconds since 1970. @throws QuorateError badField if the ID contains no expiry */
export function expiryIn(id: string): number {
  const [, exp] = ID.exec(id) ?? [];
  if (exp === undefined) throw errBadField("id", "id: must be the ID of a token, as returned when it was created; or send the whole token");
  return Number.parseInt(exp, 36);
}

export function isRevoked(store: StoreView, id: string): boolean {
  return store.range(readOf(oneKey(keyOf(id)), { countOnly: true })).count > 0;
}

/**
 * Revokes a token and all tokens derived from it. Idempotent.
 * @param wallMs this member's wall clock; members check expiry against their own clocks, which may lag behind the store's time
 * @param by name of the revoking user, for information only
 */
export async function revokeToken(context: RecipeContext, id: string, expSeconds: number, wallMs: number, by: string): Promise<void> {
  const { store, host } = context;
  const leftSeconds = expSeconds - Math.floor(Math.min(wallMs, host.clockMs()) / 1_000);
  if (leftSeconds <= -MARGIN_SECONDS) return; // it has expired
  const lease = randomLease(context);
  await store.grant(lease, leftSeconds + MARGIN_SECONDS);
  await store.txn(txnOf([], [putOp(keyOf(id), utf8Encode(by), lease)]));
}

/** Whether a write could change the list, which scoped tokens must not do. */
export function changesRevoked(store: StoreView, { key, end }: KeyRange): boolean {
  if (key.startsWith(PREFIX)) return true;
  const includesList = end !== EMPTY && key < END && (end === ZERO || end > PREFIX);
  return includesList && store.range(readOf(keysUnder(PREFIX), { countOnly: true })).count > 0;
}

function keyOf(id: string): Bytes {
  return (PREFIX + encodeURIComponent(id)) as Bytes;
}
