/** Sends deliveries and health checks with `fetch`. A Worker cannot see what a name resolves to, so hosts are checked only as written. */
import { HostGuard } from "../adapters/outbound/host-guard.ts";
import { readResponse } from "../core/leader/push-response.ts";
import { toUint8Array } from "../core/bytes/bytes.ts";
import type { Outbound, OutboundResult } from "../core/recipes/push/outbound-port.ts";
import type { Prober } from "../core/recipes/registry/service-check.ts";
import { after } from "./host.ts";
import type { Settings } from "./settings.ts";
import type { Subrequests } from "./subrequests.ts";

/** The time limit of an alarm. */
const TIMEOUT_MS_MAX = 15 * 60_000;

const isHttp = ({ protocol }: URL): boolean => protocol === "http:" || protocol === "https:";

/** Sends to the hosts of `PUSH_HOSTS` and the service bindings of `PUSH_BINDINGS`. */
export function workerOutbound({ pushHosts, pushBindings }: Settings, subrequests: Subrequests): Outbound {
  const guard = new HostGuard(pushHosts, { setting: "PUSH_HOSTS" });
  const refusal: Outbound["refusal"] = ({ url, binding }) => {
    if (binding !== undefined) return pushBindings.has(binding) ? undefined : `the binding ${binding} is not allowed by PUSH_BINDINGS`;
    return isHttp(url) ? guard.refusal(url) : `${url.protocol} is not supported: use http: or https:`;
  };
  return {
    refusal,
    timeoutMsMax: TIMEOUT_MS_MAX,
    reserve: (destination, max) => subrequests.reserve(destination, max),
    send: async (sent) => {
      const { url, binding, headers, body, timeoutMs, signal: abandoned, onHeaders } = sent;
      const error = refusal({ url, binding });
      if (error !== undefined) return { status: null, error };
      const post = async (signal: AbortSignal): Promise<OutboundResult> => {
        const all = { "user-agent": "quorate-push", ...headers };
        const request = new Request(url, { method: "POST", headers: all, body: toUint8Array(body), redirect: "manual", signal });
        const response = await (binding === undefined ? fetch(request) : pushBindings.get(binding)!.fetch(request));
        onHeaders?.();
        return readResponse(sent, response, signal, after);
      };
      return subrequests.chain.track(() => exchange(timeoutMs, abandoned, post));
    },
  };
}

/** Checks the hosts of `SERVICE_CHECK_HOSTS`, over HTTP only. */
export function workerProber({ serviceCheckHosts }: Settings, subrequests: Subrequests): Prober {
  const guard = new HostGuard(serviceCheckHosts, { setting: "SERVICE_CHECK_HOSTS" });
  const headers = { "user-agent": "quorate-check", accept: "*/*" };
  return {
    setting: `${guard.setting} (http and https only)`,
    allows: (url) => isHttp(url) && guard.refusal(url) === undefined,
    // The wait for a connection is not the service's fault, so the timeout starts after it.
    probe: (url, timeoutMs) =>
      subrequests.check(url.origin, async () => {
        const result = await exchange(timeoutMs, undefined, async (signal) => {
          const { status, body } = await fetch(url, { headers, redirect: "manual", signal });
          body?.cancel().catch(() => {}); // the status is all that matters
          return { status, retryAfter: undefined };
        });
        if (result.status === null) return result.error;
        return result.status >= 200 && result.status < 300 ? null : `HTTP ${result.status}`;
      }),
  };
}

/** Runs a request with a timeout. Never rejects. */
async function exchange(
  timeoutMs: number,
  abandoned: AbortSignal | undefined,
  send: (signal: AbortSignal) => Promise<OutboundResult>,
): Promise<OutboundResult> {
  const controller = new AbortController();
  const abort = (): void => controller.abort();
  // `AbortSignal.timeout` cannot be cancelled, and its timer would keep the object awake.
  const cancelTimer = after(timeoutMs, abort);
  if (abandoned?.aborted) abort();
  abandoned?.addEventListener("abort", abort);
  try {
    return await send(controller.signal);
  } catch {
    if (abandoned?.aborted) return { status: null, error: "the delivery was abandoned" };
    // The error of a binding is whatever its Worker has thrown, which users of the queue must not see.
    return {
      status: null,
      error: controller.signal.aborted ? `no answer within ${timeoutMs} ms` : "the request failed without a response",
      isTimeout: controller.signal.aborted,
    };
  } finally {
    cancelTimer();
    abandoned?.removeEventListener("abort", abort);
  }
}
