/**
 * Chooses a node or an instance on the server, to avoid transferring the whole list. See core/recipes/registry/pools.ts and services.ts.
 */
import type { ReadOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import { segmentOf } from "../../core/recipes/names.ts";
import type { PickNodeOptions, PoolNode } from "../../core/recipes/registry/pools.ts";
import type { Instance, PickInstanceOptions } from "../../core/recipes/registry/services.ts";
import { runOperation } from "../operations/operation.ts";
import { sendRead, unless } from "../wire/calls.ts";
import { refuseUnknown } from "../../core/recipes/unknown-options.ts";
import { FILTER_OPTIONS, READ_OPTIONS } from "../../core/recipes/registry/option-names.ts";
import { urlInAddress } from "../../core/recipes/registry/address-url.ts";
import { checkStrategy } from "../../core/recipes/registry/picker.ts";

/** Chooses a node for one call. For many calls, keep a `Pool`. @returns undefined if there is none */
export async function pickNode(context: RecipeContext, pool: string, options: PickNodeOptions = {}): Promise<PoolNode | undefined> {
  refuseUnknown("pool.pick", options, ["strategy", "zone", "key", ...READ_OPTIONS]);
  const { strategy, zone, key } = options;
  checkStrategy(options, key);
  return runOperation("pickNode", [context, pool, options], (store) =>
    unless(
      "nothingThere",
      sendRead<PoolNode>(store, `/v1/pools/${segmentOf(pool)}/pick`, "id", options, { strategy, zone, key }),
      undefined,
    ),
  );
}

/**
 * Chooses an instance for one call. Without a `status` filter, it is a passing one, or one with a warning if none is passing.
 * @returns undefined if there is none
 */
export function pickInstance(
  context: RecipeContext,
  name: string,
  wanted: PickInstanceOptions = {},
  options: ReadOptions = {},
): Promise<Instance | undefined> {
  refuseUnknown("services.pick", wanted, [...FILTER_OPTIONS, "key", "signal"]);
  refuseUnknown("services.pick", options, READ_OPTIONS);
  const { key, status, tag, zone } = wanted;
  const read = { ...options, signal: options.signal ?? wanted.signal };
  return runOperation("pickInstance", [context, name, wanted, options], (store) =>
    unless(
      "nothingThere",
      sendRead<Instance>(store, `/v1/services/${segmentOf(name)}/pick`, "id", read, { key, status, tag, zone }),
      undefined,
    ),
  );
}

/** The URL that the instance was registered with, or that of its address. */
export function instanceUrl({ url, scheme = "http", address, port }: Pick<Instance, "url" | "scheme" | "address" | "port">): string {
  const host = /^[^[]*:.*:/.test(address) ? `[${address}]` : address; // an IPv6 address, unless it has brackets already
  return url ?? urlInAddress(address, port) ?? `${scheme}://${host}${port === undefined ? "" : `:${port}`}`;
}
