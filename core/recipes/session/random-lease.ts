/** Separate from session.ts, because webpack keeps the class `Session` in every bundle that imports from there. */
import type { LeaseId } from "../../store/command.ts";
import type { RecipeContext } from "../client-port.ts";

/** Returns a random decimal lease ID of 62 bits. That is below the IDs of shared leases, which any client may renew. */
export function randomLease({ host }: RecipeContext): LeaseId {
  let id = 0n;
  for (const byte of host.randomBytes(8)) id = (id << 8n) | BigInt(byte);
  return ((id >> 2n) | 1n).toString();
}
