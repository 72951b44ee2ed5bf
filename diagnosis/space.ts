/** Formats the part of the incident report that says what takes the space of a store. */
import type { ItemOf, ReplyOf } from "../core/api/v1/reply-types.ts";

/** A store that is nearly full, or whose idempotency keys are near their limit. */
export type StoreSpace = ItemOf<ReplyOf<"GET /v1/incident">["space"]>;

/** @returns text such as `1.5 MiB` */
export function size(bytes: number): string {
  if (bytes < 1024) return `${bytes} B`;
  if (bytes < 1024 ** 2) return `${(bytes / 1024).toFixed(1)} KiB`;
  return bytes < 1024 ** 3 ? `${(bytes / 1024 ** 2).toFixed(1)} MiB` : `${(bytes / 1024 ** 3).toFixed(1)} GiB`;
}

/** Names the store that an entry is about. */
export const spaceTitle = ({ namespace }: StoreSpace): string => (namespace === undefined ? "space" : `space of namespace ${namespace}`);

/** The summary, with the sizes that it is based on. */
export const spaceSummary = ({ summary, usedBytes, quotaBytes }: StoreSpace): string =>
  `${size(usedBytes)} of ${size(quotaBytes)}: ${summary}`;

/** A line for a store, and one for each of its parts. */
export function spaceLines(space: StoreSpace): { what: string; state: StoreSpace["state"]; found: string }[] {
  const what = spaceTitle(space);
  const parts = space.parts.map((part) => `about ${size(part.bytes)} for ${part.what}. ${part.advice}`);
  return [{ what, state: space.state, found: spaceSummary(space) }, ...parts.map((found) => ({ what, state: "warning" as const, found }))];
}
