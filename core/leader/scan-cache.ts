/** Caches the results of scans of a member's own store. */
import type { LeaderServices } from "./services.ts";

const results = new WeakMap<LeaderServices, { readonly revision: number; readonly byId: Map<string, unknown> }>();

/** Keeps a result until the store changes, so that idle namespaces are not read again. */
export async function cached<T>(services: LeaderServices, id: string, scan: () => Promise<T>): Promise<T> {
  const { revision } = services.member.store;
  if (results.get(services)?.revision !== revision) results.set(services, { revision, byId: new Map() });
  const { byId } = results.get(services)!;
  if (!byId.has(id)) {
    await services.scheduler.pause();
    byId.set(id, await scan());
  }
  return byId.get(id) as T;
}
