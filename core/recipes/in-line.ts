/** Work that competes with the same work of other requests. */
import type { Host } from "./client-port.ts";

export interface LineOptions {
  /** So many work at a time. Default: 1. */
  readonly width?: number;
  /** Goes before those who wait, because others wait for it in turn. */
  readonly isUrgent?: boolean | undefined;
}

/** The host of a member, on which many requests run at once. */
export interface HostWithLines extends Host {
  /** Does work after that which was given earlier under this name. */
  inLine?<T>(name: string, work: () => Promise<T>, options?: LineOptions): Promise<T>;
}

/** Does it in its turn if the host has lines, and otherwise at once. */
export const inLine = <T>(host: HostWithLines, name: string, work: () => Promise<T>, options?: LineOptions): Promise<T> =>
  host.inLine?.(name, work, options) ?? work();
