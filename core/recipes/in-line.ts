/** Work that competes with the same work of other requests. */
import type { Host, LineOptions } from "./client-port.ts";

/** Does it in its turn if the host has lines, and otherwise at once. See `Host.inLine`. */
export const inLine = <T>(host: Host, name: string, work: () => Promise<T>, options?: LineOptions): Promise<T> =>
  host.inLine?.(name, work, options) ?? work();
