/** What a member publishes about itself at each start, and how that compares with its entry in the cluster configuration. */
import { ALWAYS, type MemberMeta } from "./consensus-port.ts";

/** See `MemberMeta` for each field. */
export interface Published {
  // How to reach the member.
  readonly name: string;
  readonly clientUrls: readonly string[];
  readonly peerUrls: readonly string[];
  // Which start of which disk this is. Release 0.1 has no `start`.
  readonly boot: number;
  readonly diskId: string;
  readonly start?: number;
  // What its release supports: `rules` since 0.2, and `revokesDerived` since 0.7.
  readonly rules?: number;
  readonly revokesDerived?: boolean;
}

/** Whether the stored attributes are those of another start, which must not be replaced. */
export function isSuperseded({ boot, start }: Published, stored: MemberMeta): boolean {
  const isFromBeforeRestart = stored.boot !== undefined && stored.boot > boot;
  // Copies of a disk can be running at the same time. The first one to publish a boot number keeps it.
  const isFromCopy = stored.boot === boot && stored.start !== undefined && stored.start !== start;
  return isFromBeforeRestart || isFromCopy;
}

/** The new value of `MemberMeta.rulesSince`. */
export function supportsRulesSince({ rules }: Published, stored: MemberMeta, storeMs: () => number): number | undefined {
  if (rules === undefined) return undefined;
  if (stored.rules === rules && stored.rulesSince !== undefined) return stored.rulesSince;
  const isFirstStart = stored.boot === undefined; // so it has no release to return to
  return isFirstStart ? ALWAYS : storeMs();
}

/**
 * Whether the configuration has all attributes that the leader can store. A leader drops those that its release does not know, which shows
 * in its own entry.
 * @param leader that entry, or `self` if this member leads
 */
export function isPublished(own: Published, stored: MemberMeta, leader: MemberMeta | "self" | undefined): boolean {
  const isDropped = (field: keyof MemberMeta): boolean => leader !== "self" && leader?.[field] === undefined;
  const hasAddress = stored.name === own.name && stored.clientUrls.join() === own.clientUrls.join() && stored.peerUrls.length > 0;
  const hasBoot = stored.boot === own.boot && stored.diskId === own.diskId;
  const hasStart = stored.start === own.start || isDropped("start");
  const hasRules = own.rules === undefined || (stored.rules === own.rules && stored.rulesSince !== undefined) || isDropped("rulesSince");
  const hasRevokesDerived = stored.revokesDerived === true || isDropped("revokesDerived");
  return hasAddress && hasBoot && hasStart && hasRules && hasRevokesDerived;
}
