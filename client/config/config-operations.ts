/** Publishes configuration, restores an earlier one and reports which one is used, with one request each. See core/recipes/config/config.ts. */
import { encodeBase64 } from "../../core/bytes/base64.ts";
import { QuorateError, errDuplicateKey, isReason } from "../../core/errors.ts";
import type { AsOf, CallOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import {
  type ConfigChange,
  type PublishOptions,
  checkChanges,
  configSchema,
  readConfig,
  readPastConfig,
} from "../../core/recipes/config/config.ts";
import { type RollBackOptions, differences } from "../../core/recipes/config/rollback.ts";
import { withPublicationLimit } from "../../core/recipes/config/limits.ts";
import type { Publisher } from "../../core/recipes/config/publications.ts";
import { type Duration, optionalMs } from "../../core/recipes/durations.ts";
import { segmentOf } from "../../core/recipes/names.ts";
import { refuseUnknown } from "../../core/recipes/unknown-options.ts";
import { runOperation, serverOf } from "../operations/operation.ts";
import { callOf, pathWith } from "../wire/calls.ts";
import { asBytes } from "../operations/as-bytes.ts";
import { alwaysRetried } from "../wire/request-id.ts";

/**
 * Publishes changes of a configuration, all at one revision. Retries have no further effect.
 * The store checks the values against its schema.
 * @throws QuorateError `preconditionFailed` if an `ifRevision` does not match; `schemaFailed`; `badField`
 */
export async function publishConfig(
  context: RecipeContext,
  name: string,
  given: readonly ConfigChange[],
  options: PublishOptions = {},
): Promise<AsOf> {
  refuseUnknown("publishConfig", options, ["signal", "idempotencyKey", "check"]);
  for (const change of given) refuseUnknown("a change of publishConfig", change, ["key", "value", "ifRevision"]);
  const changes = given.map((change) => ({ ...change, value: change.value === null ? null : asBytes(change.value) }));
  return runOperation("publishConfig", [context, name, changes, options], async (store) => {
    const { check, signal } = options;
    if (check !== undefined) await checkChanges(context.host, name, await configSchema(context, name, { signal }), changes, check);
    if (new Set(changes.map(({ key }) => key)).size < changes.length) throw errDuplicateKey();
    const { revision } = await store
      .call(callOf<AsOf>("PATCH", pathOf(name), "revision", patchOf(changes), alwaysRetried(context.host, options.idempotencyKey)), signal)
      .catch((error: unknown) => {
        throw withPublicationLimit(error, changes.length);
      });
    return { revision };
  });
}

/** @internal The body of the request that publishes changes. */
export function patchOf(changes: readonly ConfigChange[]): object {
  const named = <T>(values: readonly (readonly [string, T])[]): Record<string, T> => Object.fromEntries(values);
  return {
    bytes: named(changes.flatMap(({ key, value }) => (value === null ? [] : [[key, encodeBase64(value)] as const]))),
    delete: changes.filter(({ value }) => value === null).map(({ key }) => key),
    if: named(changes.flatMap(({ key, ifRevision }) => (ifRevision === undefined ? [] : [[key, ifRevision] as const]))),
  };
}

function pathOf(name: string): string {
  return `/v1/config/${segmentOf(name)}`;
}

/** A publication that has changed values of a configuration. */
export interface ConfigPublication {
  /** Revision of the publication. The values before it are at the revision before. */
  revision: number;
  /** In milliseconds since 1970. */
  time: number;
  /** Who has published it. */
  by?: Publisher;
  /** Keys that got a new value. */
  set: string[];
  /** Keys that were deleted. */
  deleted: string[];
  /** Whether the values that it has replaced outlast a compaction. Those of a direct write of the keys do not. */
  kept: boolean;
}

/** Lists the last publications of a configuration, newest first. It keeps 20, whatever is compacted. */
export async function configHistory(context: RecipeContext, name: string, options: CallOptions = {}): Promise<ConfigPublication[]> {
  refuseUnknown("configHistory", options, ["signal"]);
  const call = callOf<{ publications: ConfigPublication[] }>("GET", `${pathOf(name)}/.history`, "publications");
  try {
    return (await serverOf(context, "configHistory").call(call, options.signal)).publications;
  } catch (error) {
    if (!isReason(error, "keyAbsent")) throw error;
    // It has taken the path for that of a value.
    throw new QuorateError("notFound", "nothingThere", "the server keeps no publications. It is older than this client: upgrade it first");
  }
}

/** Erases the publications that a configuration keeps. Earlier values remain in the store's history until that is compacted. */
export async function eraseConfigHistory(context: RecipeContext, name: string, options: CallOptions = {}): Promise<AsOf> {
  refuseUnknown("eraseConfigHistory", options, ["signal"]);
  const call = callOf<AsOf>("POST", `${pathOf(name)}/.history/erase`, "revision", undefined, alwaysRetried(context.host));
  return serverOf(context, "eraseConfigHistory").call(call, options.signal);
}

/**
 * Restores the state of revision `to` as a new revision. Without `to`, undoes the last publication.
 * @returns in `changed` the keys whose values have changed, which is empty if they were the same
 * @throws QuorateError `compacted` if that state is gone; `conflict` if there was none; `schemaFailed`; `preconditionFailed`, also if other
 * clients keep publishing
 */
export async function rollBackConfig(
  context: RecipeContext,
  name: string,
  to?: number,
  options: RollBackOptions = {},
): Promise<{ revision: number; changed: readonly string[] }> {
  refuseUnknown("rollBackConfig", options, ["signal", "idempotencyKey", "check", "ifRevisions"]);
  const store = serverOf(context, "rollBackConfig");
  const { ifRevisions, check, signal } = options;
  if (check !== undefined) {
    const revision = to ?? ((await configHistory(context, name, { signal }))[0]?.revision ?? 1) - 1;
    const changes = differences(await readConfig(context, name, { signal }), await readPastConfig(context, name, { revision, signal }));
    await checkChanges(context.host, name, await configSchema(context, name, { signal }), changes, check);
  }
  const identity = alwaysRetried(context.host, options.idempotencyKey);
  return store.call(
    callOf<AsOf & { changed: string[] }>("POST", `${pathOf(name)}/rollback`, "revision", { to, if: ifRevisions }, identity),
    signal,
  );
}

/**
 * Reports that a consumer uses a revision. The recorded revision never decreases. Report it again within `ttl`, by default 1 min.
 * @throws QuorateError `badField`
 */
export async function acknowledgeConfig(
  context: RecipeContext,
  name: string,
  consumer: string,
  revision: number,
  options: CallOptions & { ttl?: Duration | undefined } = {},
): Promise<void> {
  refuseUnknown("acknowledgeConfig", options, ["signal", "ttl"]);
  optionalMs(options.ttl, "ttl");
  const path = `${pathOf(name)}/rollout/${segmentOf(consumer, "consumer")}`;
  return runOperation("acknowledgeConfig", [context, name, consumer, revision, options], (store) =>
    store.call(callOf("PUT", pathWith(path, { ttl: options.ttl }), undefined, { revision }, alwaysRetried(context.host)), options.signal),
  );
}
