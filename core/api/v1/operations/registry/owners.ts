/** What the server knows about the owners of registry entries, and about their leases. */
import { ownerOf } from "../../../../recipes/registry/entry-secrets.ts";
import type { LeaseId } from "../../../../store/command.ts";
import { someKeysOf } from "../../../../store/lease/lease-keys.ts";
import { isSharedLease } from "../../../../store/lease/shared-lease-ids.ts";
import { CacheBudget, TextCache } from "../../../../flow/text-cache.ts";
import type { V1Services } from "../../framework/services.ts";

/** Every request of an owner has the same secret, and hashing it would double the cost of the request. */
const owners = new TextCache<string>(new CacheBudget(2 * 1024 * 1024));

/** Like `ownerOf`, with a cache. */
export async function knownOwner(secret: string): Promise<string> {
  const known = owners.get(secret);
  if (known !== undefined) return known;
  const owner = await ownerOf(secret);
  owners.set(secret, owner);
  return owner;
}

/** Creates `RegisterEntryOptions.isOwnLease`. */
export function ownLeasesOf({ member }: V1Services): (lease: LeaseId) => boolean {
  return (lease) => !isSharedLease(lease) && someKeysOf(member.store.lease(lease), 2).length === 1;
}
