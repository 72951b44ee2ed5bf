/** When the tokens of an app end. The incident report, the metrics and the log all warn of it. */
import type { StoreView } from "../../store/store-view.ts";
import { appUsersOf, serviceOfUser } from "./app-namespace.ts";
import { hasOtherAppToken } from "./revoked-token-use.ts";
import { readGenerations } from "./token-generations.ts";
import { hasRevokedAppToken } from "./token-owners.ts";

const DAY_MS = 86_400_000;
/** The alert `QuorateAppTokenExpiresSoon` uses the same period. */
const WARNING_MS = 30 * DAY_MS;
const CHECK_EVERY_MS = 60_000;

/** The end of the current token of an app, or of one of its services. */
export interface TokenExpiry {
  readonly service: string | undefined;
  /** In milliseconds since 1970. */
  readonly expiresAt: number;
}

/** One entry for each user of the app that has a token. None if the store is not an app. */
function readTokenExpiries(store: StoreView): TokenExpiry[] {
  return appUsersOf(store.auth).flatMap((user) => {
    const expiresAt = readGenerations(store, user).expiresAtMs;
    return expiresAt === undefined ? [] : [{ service: serviceOfUser(user), expiresAt }];
  });
}

/**
 * When the app, or the first of its services, is left without a token, in milliseconds since 1970.
 * @returns 0 if that has happened by a revocation of the administrator who issued it; undefined if the store has no such token
 */
export function readFirstTokenEnd(store: StoreView): number | undefined {
  const isRevoked = appUsersOf(store.auth).some((user) => hasRevokedAppToken(store, user) && !hasOtherAppToken(store, user));
  const times = isRevoked ? [0] : readTokenExpiries(store).map(({ expiresAt }) => expiresAt);
  return times.length === 0 ? undefined : Math.min(...times);
}

/** The tokens that have expired, or expire within 30 days. */
export function findExpiringTokens(store: StoreView, nowMs: number): TokenExpiry[] {
  return readTokenExpiries(store).filter(({ expiresAt }) => expiresAt - nowMs < WARNING_MS);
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

/** Logs each expiring token once a day, and again when it has expired. */
export class TokenExpiryLog {
  readonly #services: LogServices;
  #checkedAtMs = -Infinity;
  /** When each warning that still applies was logged. */
  #loggedAtMs = new Map<string, number>();

  constructor(services: LogServices) {
    this.#services = services;
  }

  /** Cheap enough to call with every tick or request. */
  check(): void {
    const { member, wallMs, onWarning } = this.#services;
    const nowMs = wallMs();
    if (Math.abs(nowMs - this.#checkedAtMs) < CHECK_EVERY_MS) return;
    this.#checkedAtMs = nowMs;
    const before = this.#loggedAtMs;
    this.#loggedAtMs = new Map();
    for (const { service, expiresAt } of findExpiringTokens(member.store, nowMs)) {
      const message = `the token of an app ${expiresAt <= nowMs ? "has expired" : "expires soon"}: run quorate app rotate`;
      const id = JSON.stringify([message, service, expiresAt]);
      const lastMs = before.get(id) ?? -Infinity;
      const isDue = nowMs - lastMs >= DAY_MS;
      this.#loggedAtMs.set(id, isDue ? nowMs : lastMs);
      if (isDue) onWarning?.(message, { service, daysLeft: Math.max(0, Math.floor((expiresAt - nowMs) / DAY_MS)) });
    }
  }
}
