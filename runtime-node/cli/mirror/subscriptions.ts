/** Gives mirrored subscriptions a new position, because their cursors are revisions of the source. */
import {
  CHECKPOINT_KEY,
  CURSORS,
  SUBSCRIPTIONS,
  type Subscription,
  checkpointIn,
  cursorKey,
  cursorOf,
  isReported,
  rangeOfSource,
  subscriptionIn,
} from "../../../core/recipes/push/subscription.ts";
import { jsonValue } from "../../../core/recipes/push/target.ts";
import { deleteOp, oneKey, putOp } from "../../../core/recipes/requests.ts";
import { isCompacted } from "../../../core/recipes/retry.ts";
import { objectIn } from "../../../core/recipes/stored.ts";
import type { Mirror } from "./mirror.ts";
import type { Side } from "./side.ts";

/**
 * Lets each subscription continue after the mirrored changes. One with a backlog starts at the beginning of the destination's history,
 * because nothing records which of those changes it has missed.
 * @param revision final revision of the frozen source
 * @returns warnings for the operator
 */
export async function moveSubscriptions({ source, dest, progress }: Mirror, revision: number, signal: AbortSignal): Promise<string[]> {
  const behind: string[] = [];
  for (const { key, value, lease } of await dest.all(SUBSCRIPTIONS, signal)) {
    const original = await source.get(key, signal);
    const subscription = original && subscriptionIn(original);
    if (subscription === undefined) continue;
    const isBehind = await hasBacklog(source, subscription, revision, signal);
    if (isBehind) behind.push(JSON.stringify(subscription.name));
    // Without `since`, a subscription begins at its last write.
    const put = putOp(key, jsonValue({ ...objectIn(value), since: isBehind ? 1 : undefined }), lease);
    await progress.write([put, deleteOp(CURSORS), deleteOp(oneKey(CHECKPOINT_KEY))], progress.last!, signal);
  }
  if (behind.length === 0) return [];
  return [
    "Warning: these subscriptions had a backlog, so they report everything that was mirrored, including changes that they have reported " +
      `before. Values that were replaced or deleted before the mirror copied them are missing: ${behind.join(", ")}`,
  ];
}

/** Whether the keys that a subscription reports have changed since its cursor. */
async function hasBacklog(side: Side, subscription: Subscription, revision: number, signal: AbortSignal): Promise<boolean> {
  const { name, source } = subscription;
  const cursor = cursorOf(subscription, await side.get(cursorKey(name), signal), checkpointIn(await side.get(CHECKPOINT_KEY, signal)));
  // Any write raises the latest revision, and deletions alone lower the count.
  const stateAt = async (at: number): Promise<string> => {
    let [count, latest] = [0, 0];
    for await (const { kvs } of side.pages(rangeOfSource(source), at, signal)) {
      const reported = kvs.filter(({ key }) => source.kind !== "prefix" || isReported(key));
      count += reported.length;
      latest = Math.max(latest, ...reported.map(({ modRevision }) => modRevision));
    }
    return `${count} ${latest}`;
  };
  try {
    return (await stateAt(cursor.revision)) !== (await stateAt(revision));
  } catch (error) {
    if (isCompacted(error)) return true;
    throw error;
  }
}
