/** Finds the revision of a configuration's last change. That of a deletion is only in the history. */
import { configPrefix, keyIn, readConfig } from "../../../../recipes/config/config.ts";
import { type LastSeen, remember } from "../../../../recipes/last-seen.ts";
import { keysUnder } from "../../../../recipes/requests.ts";
import type { Call } from "../../framework/operation.ts";
import { pastChanges } from "../../history/past-changes.ts";

interface Scan {
  /** Of the values at the time. */
  readonly etag: string;
  /** The history is known up to this revision. */
  readonly revision: number;
  readonly changedAt: number;
}

/** Rollouts are polled, and each poll should read only the history since the previous one. */
const scans: LastSeen<Scan> = new WeakMap();

/** The revision at which a value was last published or deleted; 0 if none was. A compacted deletion may be unknown. */
export async function lastChange(call: Call, name: string): Promise<number> {
  const { context, signal } = call;
  const prefix = configPrefix(name);
  const cached = scans.get(context.host)?.get(prefix);
  const { entries, etag, revision: readAt } = await readConfig(context, name, { signal });
  const lastPut = [...entries.values()].reduce((last, entry) => Math.max(last, entry.revision), 0);
  const isCacheValid = cached?.etag === etag && cached.revision <= readAt;
  const known = isCacheValid ? cached : { revision: lastPut, changedAt: lastPut };
  const { changes, revision } = await pastChanges(call, keysUnder(prefix), {
    max: 1,
    after: known.revision,
    isWanted: ({ kv }) => keyIn(prefix, kv.key) !== undefined,
  });
  const changedAt = changes[0]?.kv.modRevision ?? known.changedAt;
  remember(scans, context.host, prefix, { etag, revision, changedAt });
  return changedAt;
}
