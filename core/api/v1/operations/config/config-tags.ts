/**
 * Remembers the ETag of recently read namespaces, so that a poll for unchanged values does not read them. An ETag is still current if the
 * history has no change of the namespace since it was last confirmed.
 */
import type { Bytes } from "../../../../bytes/bytes.ts";
import { type ConfigSnapshot, configPrefix, readConfig } from "../../../../recipes/config/config.ts";
import { type LastSeen, remember } from "../../../../recipes/last-seen.ts";
import { keysUnder, readOf } from "../../../../recipes/requests.ts";
import { readKeys } from "../../../../recipes/retry.ts";
import type { Call } from "../../framework/operation.ts";
import { changesAfter } from "../../framework/recent-changes.ts";

/** A namespace without its values. */
export interface ConfigTag extends Omit<ConfigSnapshot, "entries"> {
  readonly keyCount: number;
}

const tags: LastSeen<ConfigTag> = new WeakMap();

/**
 * Reads a namespace, or only its tag if the client has the current values.
 * @param known the header `If-None-Match`
 */
export async function readUnlessKnown(call: Call, namespace: string, known: string | undefined): Promise<ConfigSnapshot | ConfigTag> {
  const { context, signal } = call;
  const prefix = configPrefix(namespace);
  const found = (known !== undefined && (await currentTag(call, prefix, known))) || (await readConfig(context, namespace, { signal }));
  remember(
    tags,
    context.host,
    prefix,
    "entries" in found ? { etag: found.etag, revision: found.revision, keyCount: found.entries.size } : found,
  );
  return found;
}

async function currentTag({ context, member, signal }: Call, prefix: Bytes, known: string): Promise<ConfigTag | undefined> {
  const cached = (): ConfigTag | undefined => {
    const tag = tags.get(context.host)?.get(prefix);
    return tag !== undefined && (known === tag.etag || known === `W/${tag.etag}`) ? tag : undefined;
  };
  if (cached() === undefined) return undefined;
  // Checks the permission for the whole namespace, and waits until the member is up to date.
  await readKeys(context, readOf(keysUnder(prefix), { limit: 1, keysOnly: true, skipCount: true }), { signal });
  const tag = cached();
  const changes = tag && changesAfter(member.store, keysUnder(prefix), { after: tag.revision, keyCount: tag.keyCount });
  return changes?.length === 0 ? { ...tag!, revision: member.store.revision } : undefined;
}
