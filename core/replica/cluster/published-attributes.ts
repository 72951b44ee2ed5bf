/** What a member publishes about itself at each start, and how that compares with its entry in the cluster configuration. */
import { ALWAYS, type MemberMeta } from "../consensus/consensus-port.ts";

/** See `MemberMeta` for each field. */
export interface Published {
  // How to reach the member.
  readonly name: string;
  readonly clientUrls: readonly string[];
  readonly peerUrls: readonly string[];
  // Which start of which disk this is.
  readonly boot: number;
  readonly diskId: string;
  readonly start?: number;
  // What its release supports.
  readonly rules?: number;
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

/** Whether the configuration has the attributes of this start. */
export function isPublished(own: Published, stored: MemberMeta): boolean {
  const hasAddress = stored.name === own.name && stored.clientUrls.join() === own.clientUrls.join() && stored.peerUrls.length > 0;
  const hasBoot = stored.boot === own.boot && stored.diskId === own.diskId;
  const hasStart = stored.start === own.start;
  const hasRules = own.rules === undefined || (stored.rules === own.rules && stored.rulesSince !== undefined);
  return hasAddress && hasBoot && hasStart && hasRules;
}
