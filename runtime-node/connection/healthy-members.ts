/**
 * Chooses a healthy member if there are several endpoints. A member that is down would delay a command until its timeout, and one without a
 * leader cannot serve it. So all members are probed concurrently, and the command uses the first healthy one.
 */
import type { Fetch } from "../../client/transport/http-store.ts";
import { errNotForLearner } from "../../core/errors.ts";
import { errStalled } from "../../core/replica/cluster/leadership.ts";

const STATUS = "/v3/maintenance/status";

/**
 * Wraps `fetch` so that a member that has not reported to be healthy is refused as unreachable, before anything is sent. The store then
 * tries another one, as it does after the refusal of a learner. If no member is healthy, requests go to all of them, and the errors explain why.
 * @param urls URLs of the members, without a slash at the end
 * @param waitMs time to wait for the first healthy member
 */
export function fetchFromHealthy(fetch: Fetch, urls: readonly string[], waitMs: number): Fetch {
  const well = new Set<string>();
  const probes = new Map<string, Promise<void>>();
  const checkStatus = async (url: string): Promise<void> => {
    try {
      const reply = await fetch(url + STATUS, { method: "POST", body: "{}", signal: AbortSignal.timeout(waitMs) });
      const text = await reply.text();
      // A member that refuses the status request may still serve the command.
      if (reply.ok && ((JSON.parse(text) as { leader?: string }).leader ?? "0") === "0") throw new Error("it has no leader");
      well.add(url);
    } finally {
      probes.delete(url);
    }
  };
  const probe = (url: string): Promise<void> => {
    const answer = probes.get(url) ?? checkStatus(url);
    probes.set(url, answer);
    return answer;
  };
  let first: Promise<void> | undefined;
  return async (url, init) => {
    await (first ??= Promise.any(urls.map(probe)).catch(() => {}));
    const member = urls.find((one) => url.startsWith(`${one}/`));
    if (member === undefined) return fetch(url, init);
    if (well.size > 0 && !well.has(member)) {
      probe(member).catch(() => {}); // it may be healthy by the next request
      throw unreachable("it has not responded yet");
    }
    const reply = await fetch(url, init);
    if (reply.status !== 503) return reply;
    // A probe cannot recognize a learner or a stalled member, because with authentication its request is refused.
    const text = await reply.text();
    if (text.includes(errStalled().message)) well.delete(member);
    if (!text.includes(errNotForLearner().message)) return Object.assign(reply, { text: () => Promise.resolve(text) });
    well.delete(member);
    throw unreachable("it is a learner");
  };
}

/** Makes the store try another member, even for a write. */
const unreachable = (why: string): Error => Object.assign(new Error(why), { code: "ECONNREFUSED" });
