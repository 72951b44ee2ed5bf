/** Judges the tokens of an app by their end and their use. The incident report, the metrics and the log all warn of the result. */
import { TOKEN_USES, type TokenProblem } from "../replica/cluster/member-facts.ts";
import type { StoreView } from "../store/store-view.ts";
import { isSustained } from "./activity.ts";
import { SENT_WITHIN_MS, type TokenUse, endOf, recordTokenStreams, tokenUsesOf } from "./token-use.ts";
import { appUsersOf, isAppNamespace, serviceOfUser } from "./app-namespace.ts";
import { hasOtherAppToken } from "./revoked-token-use.ts";
import { readGenerations } from "./token-generations.ts";
import { hasRevokedAppToken } from "./token-owners.ts";

const DAY_MS = 86_400_000;
/** A token is reported for this long before its expiry. */
export const TOKEN_WARNING_MS = 30 * DAY_MS;
/** An app or service is unused if it has sent no token for this long. */
export const UNUSED_AFTER_MS = DAY_MS;
const CHECK_EVERY_MS = 60_000;

/** The end of the current token of an app, or of one of its services. */
export interface TokenExpiry {
  readonly service: string | undefined;
  /** In milliseconds since 1970. */
  readonly expiresAt: number;
}

/** Whether all current tokens of a user were revoked with those of the administrators who issued them. */
const hasOnlyRevokedTokens = (store: StoreView, user: string): boolean => hasRevokedAppToken(store, user) && !hasOtherAppToken(store, user);

/**
 * When the first current token of the app or of its services expires, used or not, in milliseconds since 1970.
 * @returns 0 if one of them has only revoked tokens; undefined if the store has no such token
 */
export function readFirstTokenEnd(store: StoreView): number | undefined {
  const times = appUsersOf(store.auth).flatMap((user) =>
    hasOnlyRevokedTokens(store, user) ? 0 : (readGenerations(store, user).expiresAtMs ?? []),
  );
  return times.length === 0 ? undefined : Math.min(...times);
}

/** The worst problem of each user of an app, by what this member has been sent. @param isUnused whether a user is known to be unused */
export function findTokenProblems(store: StoreView, nowMs: number, isUnused: (user: string) => boolean = () => false): TokenProblem[] {
  recordTokenStreams(store);
  const uses = tokenUsesOf(store);
  return worstOfEachUser([
    ...(isAppNamespace(store.auth) ? uses.flatMap((use) => problemOfUse(use, nowMs) ?? []) : []),
    ...appUsersOf(store.auth).flatMap((user): TokenProblem[] => {
      const end = lastEndOf(store, user);
      if (end === undefined || end.endsAt - nowMs >= TOKEN_WARNING_MS) return [];
      // A token that has expired would have been refused, if anything needed it.
      const hasExpired = end.cause === "expiry" && end.endsAt <= nowMs;
      const isIdle = hasExpired || (!hasSentToken(uses, user, nowMs) && isUnused(user));
      return [{ user, ...end, use: isIdle ? "unused" : "unknown" }];
    }),
  ]);
}

/** What a member tells the others: the problems of the users that it has seen, so that they do not take these for unused. */
export function findSeenTokenProblems(store: StoreView, nowMs: number): TokenProblem[] {
  if (tokenUsesOf(store).length === 0) return [];
  return findTokenProblems(store, nowMs, () => true).filter(({ use }) => use !== "unused");
}

/** Keeps one problem of each user. @returns the worst first */
export function worstOfEachUser(problems: readonly TokenProblem[]): TokenProblem[] {
  const sorted = problems.toSorted(byUrgency);
  return sorted.filter(({ user }, at) => sorted.findIndex((other) => other.user === user) === at);
}

/** Sorts problems, the worst first. */
export const byUrgency = (a: TokenProblem, b: TokenProblem): number =>
  TOKEN_USES.indexOf(a.use) - TOKEN_USES.indexOf(b.use) || a.endsAt - b.endsAt || (b.sentAt ?? 0) - (a.sentAt ?? 0);

const hasSentToken = (uses: readonly TokenUse[], user: string, nowMs: number): boolean =>
  uses.some((use) => use.user === user && nowMs - use.sentMs < UNUSED_AFTER_MS);

function problemOfUse(use: TokenUse, nowMs: number): TokenProblem | undefined {
  const { user, refused, sentMs, isTemporary } = use;
  if (nowMs - sentMs >= SENT_WITHIN_MS) return undefined;
  const { atMs, cause } = endOf(use);
  const end = { user, endsAt: Math.floor(atMs), cause, sentAt: Math.floor(sentMs) };
  if (refused !== undefined) return { ...end, use: isSustained(refused, nowMs) ? "failing" : "refused" };
  const endsSoon = atMs > nowMs && (cause === "rotation" || atMs - nowMs < TOKEN_WARNING_MS);
  return endsSoon && !isTemporary ? { ...end, use: "sent" } : undefined;
}

/** When a user is left without a token; undefined if it has none that was meant to last. */
function lastEndOf(store: StoreView, user: string): Pick<TokenProblem, "endsAt" | "cause"> | undefined {
  if (hasOnlyRevokedTokens(store, user)) return { endsAt: 0, cause: "revocation" };
  const { expiresAtMs = 0, lastExpiresAtMs = expiresAtMs } = readGenerations(store, user);
  return lastExpiresAtMs === 0 ? undefined : { endsAt: lastExpiresAtMs, cause: "expiry" };
}

/** The tokens that a rotation has replaced, and whose overlap has not ended. */
export function findReplacedTokens(store: StoreView, nowMs: number): TokenExpiry[] {
  return appUsersOf(store.auth).flatMap((user) => {
    const times = readGenerations(store, user).deadlines.flatMap(({ atMs }) => (atMs > nowMs ? [atMs] : []));
    return times.length === 0 ? [] : [{ service: serviceOfUser(user), expiresAt: Math.min(...times) }];
  });
}

interface LogServices {
  readonly member: { readonly store: StoreView };
  readonly wallMs: () => number;
  readonly onWarning?: ((message: string, details: Record<string, unknown>) => void) | undefined;
}

/** Logs once a day that a token of an app that this member serves ends soon, and again when it is refused. */
export class TokenExpiryLog {
  readonly #services: LogServices;
  #checkedAtMs = -Infinity;
  /** When each warning of the last day was logged. */
  readonly #loggedAtMs = new Map<string, number>();

  constructor(services: LogServices) {
    this.#services = services;
  }

  /** Cheap enough to call with every tick or request. */
  check(): void {
    const { member, wallMs, onWarning } = this.#services;
    const nowMs = wallMs();
    if (Math.abs(nowMs - this.#checkedAtMs) < CHECK_EVERY_MS || tokenUsesOf(member.store).length === 0) return;
    this.#checkedAtMs = nowMs;
    for (const [id, atMs] of this.#loggedAtMs) if (nowMs - atMs >= DAY_MS) this.#loggedAtMs.delete(id);
    for (const { user, endsAt } of findSeenTokenProblems(member.store, nowMs)) {
      const message = `the token of an app ${endsAt <= nowMs ? "has ended" : "expires soon"}: run quorate doctor`;
      const id = JSON.stringify([message, user]);
      if (this.#loggedAtMs.has(id)) continue;
      this.#loggedAtMs.set(id, nowMs);
      onWarning?.(message, { service: serviceOfUser(user), daysLeft: Math.max(0, Math.floor((endsAt - nowMs) / DAY_MS)) });
    }
  }
}
