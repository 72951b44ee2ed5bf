/** Keeps a caller's slow or broken upload from counting against the instance that receives it. */
import type { Host } from "../../../core/recipes/client-port.ts";
import type { Upload } from "../upload.ts";
import type { Balancer } from "./balancer.ts";
import type { AttemptResult } from "./health.ts";
import type { Target } from "./targets.ts";

/** An instance may give up on a caller that sends nothing for this long. */
const CALLER_LATE_MS = 1_000;

/**
 * Like `Balancer.begin`, but the attempt is open only while it waits for the instance. It begins anew with each chunk, so an instance that
 * stops reading still seems hung, and the latency is the time since the last chunk.
 */
export function beginUpload(host: Host, balancer: Balancer, target: Target, upload: Upload): (result: AttemptResult) => void {
  const begin = (): ((result: AttemptResult) => void) => balancer.begin(host, target, false);
  let record: ReturnType<typeof begin> | undefined = begin();
  let changedMs = 0;
  upload.onWaiting = (isWaiting) => {
    record?.("abandoned");
    record = isWaiting ? undefined : begin();
    changedMs = host.monotonicMs();
  };
  return (result) => {
    upload.onWaiting = undefined;
    const isCallerLate = record === undefined && host.monotonicMs() - changedMs >= CALLER_LATE_MS;
    if (isCallerLate || upload.failure !== undefined) record?.("abandoned");
    else (record ?? begin())(result);
  };
}
