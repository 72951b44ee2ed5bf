/** Resolves names for sockets. A socket connects to the addresses that were checked, so a second answer of DNS cannot redirect it. */
import type { LookupAddress } from "node:dns";
import { lookup } from "node:dns/promises";
import type { LookupFunction } from "node:net";
import type { HostGuard } from "./host-guard.ts";

/** Finds all addresses of a name. */
export type Resolve = (name: string) => Promise<readonly LookupAddress[]>;

/** All addresses of a name are refused. The message names the setting. */
export class RefusedAddress extends Error {}

/** Creates the option `lookup` of a socket. It leaves out refused addresses, and fails with `RefusedAddress` if none remains. */
export function guardedLookup(guard: HostGuard, resolve: Resolve = (name) => lookup(name, { all: true })): LookupFunction {
  const allowedOf = async (name: string): Promise<LookupAddress[]> => {
    const found = await resolve(name);
    if (found.length === 0) throw Object.assign(new Error(`${name} has no address`), { code: "ENOTFOUND" });
    const refusals = found.map(({ address }) => guard.addressRefusal(name.toLowerCase(), address));
    if (!refusals.includes(undefined)) throw new RefusedAddress(refusals[0]);
    return found.filter((_, at) => refusals[at] === undefined);
  };
  return (name, { all }, callback) =>
    void allowedOf(name).then(
      (allowed) => (all === true ? callback(null, allowed) : callback(null, allowed[0]!.address, allowed[0]!.family)),
      (error: NodeJS.ErrnoException) => callback(error, []),
    );
}

/** Describes the error of a connection for users. */
export function reasonOf(error: NodeJS.ErrnoException): string {
  return error.code ?? error.message;
}
