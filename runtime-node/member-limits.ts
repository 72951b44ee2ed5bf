/** Derives the limits of a member from its settings and from the memory and file descriptors of the process. */
import { addressesOf } from "./config/client-url.ts";
import { quotaBytes } from "./config/config.ts";
import type { Settings } from "./config/settings.ts";
import type { Logger } from "./observability/logger.ts";
import { memoryOfProcess, sharesOf as memorySharesOf, type MemoryShares } from "./process/memory.ts";
import { descriptorsMax, sharesOf } from "./process/open-files.ts";

const TOO_LARGE_QUOTA =
  "--quota-backend-bytes allows more data than the memory can hold: give the process more memory, or expect writes to be refused earlier";

export type MemberLimits = Readonly<ReturnType<typeof resolveLimits>>;

/** Computes the limits, and warns if the configured quota does not fit into memory. */
export function resolveLimits(settings: Settings, logger: Logger) {
  const filesMax = descriptorsMax();
  const descriptors = sharesOf(filesMax);
  const memory = memoryOfProcess();
  const shares = memorySharesOf(memory);
  const quota = quotaBytes(settings, shares.dataBytes);
  if (quota > shares.dataBytes) logger.warn({ ...memory, fittingBytes: shares.dataBytes }, TOO_LARGE_QUOTA);
  const max = {
    leases: Math.min(settings["max-leases"], shares.leases),
    watches: Math.min(settings["max-watches"], shares.items),
    connections: connectionsMaxOf(settings, descriptors.clients, shares.connections),
    connection_bytes: shares.connectionBytes,
    auth_bytes: shares.authBytes,
    calls: shares.calls,
    buffered_bytes: shares.bufferedBytes,
    incomplete_bytes: shares.bufferedBytes,
    kept_reply_bytes: shares.retainedBytes,
  };
  return {
    memory,
    shares,
    filesMax,
    descriptors,
    quota,
    namespaceQuota: settings["namespace-quota-bytes"] || quota,
    /** How many namespaces requests can create. Each takes memory, even one that was only read. */
    namespacesMax: Math.max(10, Math.min(1_000, Math.floor(shares.dataBytes / 2 ** 20))),
    /** Keyed by the label that each limit has in the metrics. */
    max,
  };
}

/**
 * Returns the connection limit of each address.
 * @param descriptors file descriptors available for clients on all addresses
 * @param fitting connections that fit into memory, used unless `--max-connections` is set
 */
export function connectionsMaxOf(settings: Settings, descriptors: number, fitting: MemoryShares["connections"]): number {
  const { "listen-client-http-urls": others = [], "listen-metrics-urls": metrics = [] } = settings;
  const addresses = addressesOf([...settings["listen-client-urls"], ...others, ...metrics]);
  const wanted = settings["max-connections"] || (addresses.some(({ secure }) => secure) ? fitting.secure : fitting.plain);
  return Math.min(wanted, Math.max(1, Math.floor(descriptors / addresses.length)));
}
