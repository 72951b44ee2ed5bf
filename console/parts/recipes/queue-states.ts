/** Message counts of all queues. */
import type { ReplyOf } from "../../../core/api/v1/reply-types.ts";
import { isQuorateError } from "../../../core/errors.ts";
import { type ApiCall, send } from "../../api.ts";
import { type Names, namesAt } from "./names-of.ts";

/** Polling is needed because delays and visibility timeouts expire without a key change. */
export const QUEUE_POLL_MS = 5_000;

export type QueueState = ReplyOf<"GET /v1/queues/{name}">;

/** @param path after `/v1/queues/` */
export const getQueue = (path: string): ApiCall => ({ method: "GET", path: `/v1/queues/${path}` });

export interface QueueNow {
  readonly name: string;
  /** undefined: it was written by another program. */
  readonly state: QueueState | undefined;
}

export async function queueStates(
  signal: AbortSignal,
  after: string,
): Promise<Omit<Names, "names"> & { readonly queues: readonly QueueNow[] }> {
  const { names, ...part } = await namesAt("queues", signal, after);
  const queues = await Promise.all(
    names.map(async (name) => {
      const request = send<QueueState>(getQueue(encodeURIComponent(name)), signal);
      return { name, state: await request.catch(unlessUnknown) };
    }),
  );
  return { queues, ...part };
}

/** Number of the delayed messages that wait for a retry. @returns undefined as `unlessUnknown` does */
export async function countRetries(name: string, { delayed }: QueueState, signal: AbortSignal): Promise<number | undefined> {
  if (delayed === 0) return 0;
  const request = send<{ readonly count: number }>(getQueue(`${encodeURIComponent(name)}/retries/count`), signal);
  return (await request.catch(unlessUnknown))?.count;
}

/** Ignores the errors of one name, so that it does not hide all others. Other errors concern the whole page. */
export function unlessUnknown(error: unknown): undefined {
  if (isQuorateError(error) && (error.code === "notFound" || error.code === "invalidArgument")) return undefined;
  throw error;
}
