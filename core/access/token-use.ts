/**
 * Remembers which tokens of an app this member has been sent. It is kept in memory only, because a request must not cause a write for it,
 * and a program that is still running sends its token again after a restart.
 */
import type { StoreView } from "../store/store-view.ts";
import { type Activity, extend, newActivity } from "./activity.ts";

/** Tokens for each store. One that is dropped returns with its next request. */
const TOKENS_MAX = 256;
/** A token is still being sent if a request has had it within this time. Nothing else tells that its successor has been deployed. */
export const SENT_WITHIN_MS = 15 * 60_000;

/** Why a token ends. */
export type TokenEndCause = "expiry" | "rotation" | "revocation";

/** A token that was issued for an app or for one of its services. Tokens derived from it count as the same. */
export interface AppToken {
  readonly id: string;
  readonly user: string;
  /** Whether it was meant to last only for hours, so that its end is no surprise. */
  readonly isTemporary: boolean;
  /** Its own expiry, in milliseconds since 1970. */
  readonly expiresAtMs: number;
}

/** The state of a token at its last request. */
export interface TokenUse extends AppToken {
  sentMs: number;
  /** When a rotation ends it; Infinity if none does, and -Infinity if it is revoked. */
  endedByMs: number;
  /** The requests that were refused because it had ended. */
  refused: Activity | undefined;
}

/** @returns whether the token is still valid */
type RecordUse = () => boolean;

interface TokenUsage {
  /** By the ID of the token. */
  readonly uses: Map<string, TokenUse>;
  /** For each token with open streams, the function that records its use, and their number. */
  readonly streams: Map<RecordUse, number>;
}

const newTokenUsage = (): TokenUsage => ({ uses: new Map(), streams: new Map() });

/** Records a request. @param endedByMs see `TokenUse` */
export function recordTokenUse({ locals }: StoreView, token: AppToken, endedByMs: number, nowMs: number): void {
  const { uses } = locals.get(newTokenUsage);
  const use = uses.get(token.id) ?? add(uses, { ...token, sentMs: nowMs, endedByMs, refused: undefined });
  use.sentMs = nowMs;
  use.endedByMs = endedByMs;
  if (nowMs < Math.min(token.expiresAtMs, endedByMs)) use.refused = undefined;
  else extend((use.refused ??= newActivity(nowMs)), nowMs);
}

function add(uses: Map<string, TokenUse>, use: TokenUse): TokenUse {
  if (uses.size === TOKENS_MAX) uses.delete([...uses.values()].reduce((a, b) => (b.sentMs < a.sentMs ? b : a)).id);
  uses.set(use.id, use);
  return use;
}

/** The tokens that this member has been sent. */
export const tokenUsesOf = ({ locals }: StoreView): TokenUse[] => [...locals.get(newTokenUsage).uses.values()];

/** Counts a stream as a use of its token, although it makes no requests. @returns the function to call at its end */
export function addTokenStream({ locals }: StoreView, recordUse: RecordUse): () => void {
  const { streams } = locals.get(newTokenUsage);
  streams.set(recordUse, (streams.get(recordUse) ?? 0) + 1);
  let isOpen = true;
  return () => {
    if (!isOpen) return;
    isOpen = false;
    const others = (streams.get(recordUse) ?? 0) - 1;
    if (others > 0) streams.set(recordUse, others);
    else streams.delete(recordUse);
  };
}

/** Records the use of the tokens that have an open stream. After a token's end, only requests show that anything still needs it. */
export function recordTokenStreams({ locals }: StoreView): void {
  const { streams } = locals.get(newTokenUsage);
  for (const recordUse of streams.keys()) if (!recordUse()) streams.delete(recordUse);
}

/** When and why a token ends. The time of a revocation is not stored, so that of the first refusal stands for it. */
export function endOf({ expiresAtMs, endedByMs, refused, sentMs }: TokenUse): { readonly atMs: number; readonly cause: TokenEndCause } {
  if (endedByMs === -Infinity) return { atMs: refused?.firstMs ?? sentMs, cause: "revocation" };
  return endedByMs < expiresAtMs ? { atMs: endedByMs, cause: "rotation" } : { atMs: expiresAtMs, cause: "expiry" };
}
