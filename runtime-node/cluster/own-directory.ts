/** Detects that a member was started with another member's data directory, for example after two disks were swapped. */
import { QuorateError } from "../../core/errors.ts";
import type { ConsensusMember } from "../../core/replica/consensus/consensus-port.ts";
import { sameUrls } from "./initial-cluster.ts";

/**
 * A member's identity comes from its data directory, so with the wrong one its peers would dial the wrong address. The check fails only if
 * both name and address match another member, because either may have been changed on purpose.
 * @param id the member to which the directory belongs
 * @param started the name and the peer URLs with which it was started
 * @throws QuorateError otherMember
 */
export function refuseOtherDirectory(
  directory: string,
  members: readonly ConsensusMember[],
  id: string,
  started: { readonly name: string; readonly peerUrls: readonly string[] },
): void {
  const owner = members.find((member) => member.id === id)?.meta;
  const isStarted = members.some(({ meta }) => meta.name === started.name && sameUrls(meta.peerUrls, started.peerUrls));
  if (!isStarted || !owner?.name || owner.name === started.name || sameUrls(owner.peerUrls, started.peerUrls)) return;
  throw new QuorateError(
    "failedPrecondition",
    "otherMember",
    `${directory} has the data of member ${owner.name}, not of ${started.name}: start each member with its own data directory`,
    { directory, member: owner.name },
  );
}
