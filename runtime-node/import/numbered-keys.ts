/**
 * Keys named after their revision, so that they sort in write order: those of `POST /v2/keys`, queues and topics. In a store with a lower
 * revision, new keys would sort before them and eventually collide with them.
 */

/** Twenty digits. Higher numbers, such as times in microseconds, are not revisions. */
const NUMBER = /(?<=^|\/)0{6}\d{14}(?!\d)/;

/** @param key in base64 @returns 0 if it has no such number */
export function numberIn(key: string): number {
  return Number(NUMBER.exec(atob(key))?.[0] ?? 0);
}

/** Advice for keys whose numbers exceed the store's revision. A running store cannot skip revisions. */
export function adviceOnNumbers(highest: number, revision: number): string {
  return (
    `keys are numbered up to ${highest}, but the store is at revision ${revision}, so new ones of POST /v2/keys or a queue would come before them. ` +
    `To prevent that, run quorate snapshot save FILE, and start from quorate snapshot restore FILE --bump-revision ${highest}`
  );
}
