/** Tells the store which services must be up. Otherwise it judges a service by whether callers ask for it. */
import { errBadField } from "../../core/errors.ts";
import type { CallOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import { segmentOf } from "../../core/recipes/names.ts";
import { refuseUnknown } from "../../core/recipes/unknown-options.ts";
import { serverOf } from "../operations/operation.ts";
import { callOf, pathWith } from "../wire/calls.ts";
import { alwaysRetried } from "../wire/request-id.ts";

/** Options of `requireService`. */
export interface RequireServiceOptions extends CallOptions {
  /** Fewer usable instances than this are a warning. Default: as before, or 1. */
  min?: number | undefined;
}

/**
 * Requires a service: it is reported as down when it has had no usable instance for 20 seconds, even if nobody asks for it, or it has never
 * started. The store keeps this until you end it.
 * @throws QuorateError `badField`; `unsupported` with etcd
 */
export async function requireService(context: RecipeContext, name: string, options: RequireServiceOptions = {}): Promise<void> {
  if (typeof options !== "object") throw errBadField("options", "options: must be an object, such as { min: 2 }");
  refuseUnknown("services.require", options, ["min", "signal"]);
  const path = pathWith(`/v1/required-services/${segmentOf(name)}`, { min: options.min });
  return serverOf(context, "requireService").call(
    callOf<void>("PUT", path, undefined, undefined, alwaysRetried(context.host)),
    options.signal,
  );
}

/** Ends the requirement of a service, if it has one. It is then down only while callers ask for it. */
export async function stopRequiringService(context: RecipeContext, name: string, options: CallOptions = {}): Promise<void> {
  refuseUnknown("services.stopRequiring", options, ["signal"]);
  const call = callOf<void>("DELETE", `/v1/required-services/${segmentOf(name)}`, undefined, undefined, alwaysRetried(context.host));
  return serverOf(context, "stopRequiringService").call(call, options.signal);
}

/**
 * Retires a service: it is not reported as down, whoever asks for it, until an instance registers again. A requirement then applies
 * again. Callers stop using its expired instances.
 * @throws QuorateError `conflict` if it has an instance that is not draining; `nothingThere` if the store knows neither an instance nor a
 * caller of it
 */
export async function retireService(context: RecipeContext, name: string, options: CallOptions = {}): Promise<void> {
  refuseUnknown("services.retire", options, ["signal"]);
  const call = callOf<void>("PUT", `/v1/retired-services/${segmentOf(name)}`, undefined, undefined, alwaysRetried(context.host));
  return serverOf(context, "retireService").call(call, options.signal);
}
