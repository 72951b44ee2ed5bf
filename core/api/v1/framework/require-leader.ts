/** Ends long polls on a member that stops or has no leader. It receives no changes, so an empty result could be wrong. */
import { errNoLeader } from "../../../errors.ts";
import { whenAborted } from "../../../recipes/when-aborted.ts";
import type { ApiReply, ApiRequest } from "../../http/exchange.ts";
import type { MemberStore } from "../../../local-store/member-store.ts";
import type { V1Services } from "./services.ts";

interface LongPoll {
  readonly services: Pick<V1Services, "member" | "waits">;
  readonly request: Pick<ApiRequest, "method">;
  readonly store: MemberStore;
  readonly signal: AbortSignal;
}

/**
 * Runs a handler whose signal also fires when the member has no leader. The client is then answered at once, because the cleanup of the
 * handler may need a leader itself.
 *
 * The signal fires when the server stops, too. A handler that writes then answers by itself, because it may have just claimed something.
 * @throws QuorateError noLeader, with an unknown outcome if the handler has proposed a write; stopped
 */
export async function requireLeader<C extends LongPoll>(call: C, handle: (call: C) => Promise<ApiReply> | ApiReply): Promise<ApiReply> {
  const ended = new AbortController();
  let unsubscribe: (() => void) | undefined;
  let unregister: (() => void) | undefined;
  try {
    return await new Promise<ApiReply>((resolve, reject) => {
      unsubscribe = call.services.member.onLeaderless?.(() => {
        const error = errNoLeader(call.store.hasProposed ? { outcome: "unknown" } : {});
        reject(error);
        ended.abort(error);
      });
      unregister = call.services.waits?.add((error) => {
        if (["GET", "HEAD"].includes(call.request.method)) reject(error);
        ended.abort(error);
      });
      if (ended.signal.aborted) return reject(ended.signal.reason as Error);
      whenAborted(call.signal, () => ended.abort(call.signal.reason));
      Promise.resolve(handle({ ...call, signal: ended.signal })).then(resolve, reject);
    });
  } finally {
    unsubscribe?.();
    unregister?.();
  }
}
