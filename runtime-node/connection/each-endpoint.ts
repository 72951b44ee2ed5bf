/** Sends a request to each endpoint separately, for commands that report on members. None of this needs a leader. */
import { hexId } from "../../core/bytes/hex-id.ts";
import { isQuorateError } from "../../core/errors.ts";
import { printError } from "../visible-text.ts";
import type { Cluster, MembersReply, StatusReply } from "./cluster.ts";
import { namespaceIn } from "./namespaces.ts";

/** Description of the flag --cluster. */
export const CLUSTER = "use all members of the cluster instead of only --endpoints";

/** Methods that a member answers from its own state. */
const LOCAL_READS: ReadonlySet<string> = new Set(["maintenance/status", "maintenance/hashkv"]);

export type EndpointResult<T> = { readonly endpoint: string; readonly tookMs: number } & (
  | { readonly reply: T }
  | { readonly error: string }
);

/** Whether a member knows a leader. */
export const hasLeader = ({ leader = "0" }: StatusReply): boolean => leader !== "0";

/** The members of the cluster. Without a leader, those that one member knows, with a note on standard error. @throws QuorateError */
export async function listMembers(cluster: Cluster): Promise<MembersReply> {
  if (hasLeader(await cluster.readLocal<StatusReply>("maintenance/status", {})))
    return cluster.call("cluster/member/list", {}, { repeatable: true });
  printError("Note: there is no leader. The list of members may be out of date.");
  return cluster.readLocal("cluster/member/list", {});
}

/** The part `/ns/NAME` of the endpoints. Empty if there is none. */
export function namespacePathOf({ settings }: Cluster): string {
  const name = namespaceIn(settings.endpoints[0] ?? "");
  return name === undefined ? "" : `/ns/${name}`;
}

/** The endpoints to use. @param all use the client URLs of all members, instead of the endpoints in the settings */
export async function endpointsOf(cluster: Cluster, all: boolean): Promise<readonly string[]> {
  if (!all) return cluster.settings.endpoints;
  const { members = [] } = await listMembers(cluster);
  const path = namespacePathOf(cluster);
  // A cluster lists URLs with the path, and a Worker without it.
  return members.flatMap(({ clientURLs = [] }) => clientURLs.map((url) => (url.endsWith(path) ? url : url + path)));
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
        const reply = LOCAL_READS.has(path)
          ? await cluster.readLocal<T>(path, message, { endpoint, signal })
          : await cluster.callAt<T>(endpoint, path, message, { repeatable: true, signal });
        return { endpoint, reply, tookMs: performance.now() - startMs };
      } catch (error) {
        if (!isQuorateError(error) && !(signal?.aborted === true && error instanceof Error)) throw error;
        return { endpoint, error: error.message, tookMs: performance.now() - startMs };
      }
    }),
  );
}

/** An error in a member's status, for people. etcd's text for an alarm has the member's ID in decimal digits, which appear nowhere else. */
export function readableError(error: string): string {
  const [, id, alarm] = /^memberID:(\d+) alarm:(\w+) ?$/.exec(error) ?? [];
  return id === undefined ? error : `alarm ${alarm} of member ${hexId(id)}`;
}
