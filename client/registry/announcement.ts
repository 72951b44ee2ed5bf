/** Registers an instance with one request and no renewals, for deployments of functions, which do not keep running. */
import { errBadField } from "../../core/errors.ts";
import type { CallOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import { type Duration, UNLIMITED_TTL, holdTtlSeconds } from "../../core/recipes/durations.ts";
import { segmentOf } from "../../core/recipes/names.ts";
import type { ServiceInfo } from "../../core/recipes/registry/services.ts";
import type { Call } from "../wire/wire.ts";
import { callOf, pathWith } from "../wire/calls.ts";
import { writeJson } from "../../core/values/json.ts";
import { serverOf } from "../operations/operation.ts";
import { alwaysRetried } from "../wire/request-id.ts";
import { refuseUnknown } from "../../core/recipes/unknown-options.ts";
import { REGISTRATION_OPTIONS } from "../../core/recipes/registry/option-names.ts";
import { checkHealthCheck } from "./health-check.ts";

/** An instance, known by its `http` or `https` URL, or by its address. With a URL, a path is enough as the URL of its check. */
export type AnnouncedService = ServiceInfo | (Omit<ServiceInfo, "address" | "port" | "scheme"> & { url: string });

/** Options of `announceService`. */
export interface AnnounceOptions extends CallOptions {
  /** Time after which the instance is removed, unless it is announced again: at least 2 s. Default: it stays until it is withdrawn. */
  ttl?: Duration | undefined;
  /** Only clients with the same secret can replace the instance. Default: any announcement without a secret can. */
  secret?: string | undefined;
  /** Replaces the instance with this ID even if it has another secret. */
  force?: boolean | undefined;
}

/** An instance that has been announced. */
export interface Announcement {
  /** ID of the instance, unique within its service. */
  id: string;
  /** Time after which the instance is removed unless it is renewed, in seconds. Without `ttl`, that is 100 years. */
  ttlSeconds: number;
  /** Pass it to `withdrawService`. */
  secret: string;
  /** Revision of its last change. */
  revision: number;
}

/**
 * Registers an instance until it is withdrawn or its `ttl` ends, and leaves nothing running. Announcing the same ID again renews or replaces
 * it, so give all releases of an app one ID, such as `production`. Instances with different IDs share the traffic.
 * @throws QuorateError `conflict` if the ID belongs to another client; `badField`; `unsupported` with etcd
 */
export async function announceService(
  context: RecipeContext,
  name: string,
  id: string,
  info: AnnouncedService,
  options: AnnounceOptions = {},
): Promise<Announcement> {
  refuseUnknown("services.announce", options, ["force", ...REGISTRATION_OPTIONS]);
  checkHealthCheck(info.check);
  const { ttl = UNLIMITED_TTL, secret, force, signal } = options;
  const ttlSeconds = holdTtlSeconds(ttl, UNLIMITED_TTL);
  const path = pathWith(instancePath(name, id), { ttl: `${ttlSeconds}s`, force });
  const headers = { ...headersOf(context, secret).headers, "quorate-announcement": "true" };
  const call = callOf<{ revision: number; secret?: string }>("PUT", path, "revision", undefined, { headers, body: writeJson(info) });
  const entered = await serverOf(context, "announceService").call(call, signal);
  return { id, ttlSeconds, secret: secret ?? entered.secret!, revision: entered.revision };
}

/** Removes an announced instance. If it has expired, callers stop using it. @throws QuorateError `conflict` if it is listed with another secret */
export async function withdrawService(
  context: RecipeContext,
  name: string,
  id: string,
  secret: string,
  options: CallOptions = {},
): Promise<void> {
  refuseUnknown("services.withdraw", options, ["signal"]);
  const call = callOf<void>("DELETE", instancePath(name, id), undefined, undefined, headersOf(context, secret));
  return serverOf(context, "withdrawService").call(call, options.signal);
}

function instancePath(name: string, id: string): string {
  return `/v1/services/${segmentOf(name)}/${segmentOf(id, "id")}`;
}

/** @throws QuorateError `badField` */
function headersOf({ host }: RecipeContext, secret: string | undefined): Pick<Call<unknown>, "headers"> {
  if (secret === undefined) return alwaysRetried(host);
  if (!/^[\x21-\x7e]+$/.test(secret)) throw errBadField("secret", "secret: must consist of visible ASCII characters");
  return { headers: { ...alwaysRetried(host).headers, "quorate-secret": secret } };
}
