/** Time until a lease expires. The page counts down locally, and polls the cluster to detect renewals. */
import { signal as valueSignal } from "@preact/signals";
import { v3Read, isLeaderless, send } from "../../api.ts";
import { Link } from "../../router.tsx";
import { token } from "../../state.ts";
import { failureMessage } from "../failure.tsx";
import { usePoll } from "../poll.ts";
import { duration } from "../units.ts";

const EVERY_MS = 5_000;
const EVERY_MS_MAX = 30_000;
/** `UNLIMITED_TTL` of core/recipes/durations.ts, with which an instance is announced. */
const UNLIMITED_SECONDS = 36_500 * 86_400;

export interface LeaseStatus {
  /** Expiry by this page's clock. undefined: the lease has expired or was revoked. */
  readonly endsMs: number | undefined;
  readonly grantedSeconds: number;
  /** Attached keys, in base64. */
  readonly keys: readonly string[];
}

const now = valueSignal(performance.now());
setInterval(() => (now.value = performance.now()), 1_000);

interface TimeToLive {
  readonly TTL?: string;
  readonly grantedTTL?: string;
  readonly keys?: readonly string[];
}

/** @param id decimal lease ID @throws QuorateError */
export async function readLeaseStatus(id: string, signal: AbortSignal): Promise<LeaseStatus> {
  const { TTL = "0", grantedTTL = "0", keys = [] } = await send<TimeToLive>(v3Read("lease/timetolive", { ID: id, keys: true }), signal);
  return { endsMs: TTL === "-1" ? undefined : performance.now() + Number(TTL) * 1_000, grantedSeconds: Number(grantedTTL), keys };
}

/** Cached status of each lease. */
const cache = new Map<string, { readonly status: LeaseStatus; readonly untilMs: number }>();
// The next user may not be allowed to read the same keys.
token.subscribe(() => cache.clear());

/** Cached variant of `readLeaseStatus`: a lease with most of its TTL left cannot expire soon, so it need not be read again yet. */
export async function cachedLeaseStatus(id: string, signal: AbortSignal): Promise<LeaseStatus> {
  const nowMs = performance.now();
  const known = cache.get(id);
  if (known !== undefined && nowMs < known.untilMs) return known.status;
  const status = await readLeaseStatus(id, signal);
  const spareMs = (status.endsMs ?? 0) - nowMs - (status.grantedSeconds * 1_000) / 2;
  for (const [other, { untilMs }] of cache) if (untilMs + EVERY_MS_MAX < nowMs) cache.delete(other);
  cache.set(id, { status, untilMs: nowMs + Math.min(EVERY_MS_MAX, Math.max(EVERY_MS / 2, spareMs)) });
  return status;
}

/** @param id decimal lease ID, which is signed @returns it in hexadecimal, as in `etcdctl` */
export const leaseHex = (id: string): string => BigInt.asUintN(64, BigInt(id)).toString(16);

export function LeaseLink({ id }: { readonly id: string }) {
  const hex = leaseHex(id);
  return <Link to={`leases/${hex}`}>{hex}</Link>;
}

/** @param props.isLabelled whether to say what the time is, where no heading does */
export function LeaseCountdown({ id, isLabelled = false }: { readonly id: string; readonly isLabelled?: boolean }) {
  const { value, error } = usePoll((over) => cachedLeaseStatus(id, over), EVERY_MS, id);
  if (value === undefined) return <span>{error === undefined ? "…" : failureMessage(error)}</span>;
  if (isLabelled && isUnlimited(value)) return <span class="life">does not expire</span>;
  return (
    <>
      {isLabelled && value.endsMs !== undefined && "expires in "}
      <RemainingTtl status={value} />
    </>
  );
}

const isUnlimited = ({ grantedSeconds }: LeaseStatus): boolean => grantedSeconds >= UNLIMITED_SECONDS;

export function RemainingTtl({ status }: { readonly status: LeaseStatus }) {
  const { endsMs, grantedSeconds } = status;
  if (isUnlimited(status)) return <span class="life">never</span>;
  if (endsMs === undefined) return <span class="life">expired</span>;
  // Only a leader expires leases. The next leader restarts them with at most their full TTL.
  if (isLeaderless.value) return <span class="life">not before there is a leader</span>;
  const left = Math.max(0, Math.round((endsMs - now.value) / 1_000));
  return (
    <span class="life">
      {duration(left)} <small>of {duration(grantedSeconds)}</small>
    </span>
  );
}
