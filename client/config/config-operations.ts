/** Publishes configuration, restores an earlier one and reports which one is used, with one request each. See core/recipes/config/config.ts. */
import { encodeBase64 } from "../../core/bytes/base64.ts";
import { errDuplicateKey } from "../../core/errors.ts";
import type { AsOf, CallOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import {
  type ConfigChange,
  type PublishOptions,
  type RollBackOptions,
  checkChanges,
  configSchema,
  differences,
  readConfig,
  readPastConfig,
} from "../../core/recipes/config/config.ts";
import { withPublicationLimit } from "../../core/recipes/config/limits.ts";
import { type Duration, optionalMs } from "../../core/recipes/durations.ts";
import { segmentOf } from "../../core/recipes/names.ts";
import { refuseUnknown } from "../../core/recipes/unknown-options.ts";
import { runOperation } from "../operations/operation.ts";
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

/**
 * Restores the state of revision `to` as a new revision.
 * @throws QuorateError `compacted` if that history is gone; `schemaFailed`; `preconditionFailed`, also if other clients keep publishing
 */
export function rollBackConfig(
  context: RecipeContext,
  name: string,
  to: number,
  options: RollBackOptions = {},
): Promise<{ revision: number; changed: readonly string[] }> {
  refuseUnknown("rollBackConfig", options, ["signal", "idempotencyKey", "check", "ifRevisions"]);
  return runOperation("rollBackConfig", [context, name, to, options], async (store) => {
    const { ifRevisions, check, signal } = options;
    if (check !== undefined) {
      const old = await readPastConfig(context, name, { revision: to, signal });
      const changes = differences(await readConfig(context, name, { signal }), old);
      await checkChanges(context.host, name, await configSchema(context, name, { signal }), changes, check);
    }
    const identity = alwaysRetried(context.host, options.idempotencyKey);
    return store.call(
      callOf<AsOf & { changed: string[] }>("POST", `${pathOf(name)}/rollback`, "revision", { to, if: ifRevisions }, identity),
      signal,
    );
  });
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
