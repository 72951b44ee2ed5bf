/** Sends a request to each endpoint separately, for commands that report on members. */

/** Description of the flag --cluster. */
export const CLUSTER = "use all members of the cluster instead of only --endpoints";
import { isQuorateError } from "../../../core/errors.ts";
import type { Cluster, MembersReply } from "../commands/cluster/cluster.ts";

export type EndpointResult<T> = { readonly endpoint: string; readonly tookMs: number } & (
  | { readonly reply: T }
  | { readonly error: string }
);

/** The endpoints to use. @param all use the client URLs of all members, instead of the endpoints in the settings */
export async function endpointsOf(cluster: Cluster, all: boolean): Promise<readonly string[]> {
  if (!all) return cluster.settings.endpoints;
  const { members = [] } = await cluster.call<MembersReply>("cluster/member/list", {}, { repeatable: true });
  return members.flatMap(({ clientURLs = [] }) => clientURLs);
}

/**
 * Sends a request to all endpoints concurrently. The failure of one does not affect the others.
 * @param signal aborts the requests that are still open, with its reason
 */
export function callEach<T>(
  cluster: Cluster,
  endpoints: readonly string[],
  path: string,
  message: object,
  signal?: AbortSignal,
): Promise<EndpointResult<T>[]> {
  return Promise.all(
    endpoints.map(async (endpoint): Promise<EndpointResult<T>> => {
      const startMs = performance.now();
      try {
        const reply = await cluster.callAt<T>(endpoint, path, message, { repeatable: true, signal });
        return { endpoint, reply, tookMs: performance.now() - startMs };
      } catch (error) {
        if (!isQuorateError(error) && !(signal?.aborted === true && error instanceof Error)) throw error;
        return { endpoint, error: error.message, tookMs: performance.now() - startMs };
      }
    }),
  );
}
