/** The client that waits for a response, as flow control sees it. */
import type { RequestSource } from "./credentials.ts";

/** Implemented by HTTP requests and gRPC calls. */
export interface Requester {
  readonly source?: RequestSource | undefined;
  /** Whether the response can no longer be delivered. */
  isGone?(): boolean;
  /** See `ApiRequest`. */
  hasLeft?(): boolean;
  keepOrder?(): void;
  /** If earlier responses are unread: resolves when the client has read them, which is never if it disconnects first. */
  readonly whenReading?: (() => Promise<void> | undefined) | undefined;
}

/** Whether the client has probably disconnected, so that long work for it would be wasted. */
export const hasLeft = (requester: Requester | undefined): boolean => requester?.isGone?.() === true || requester?.hasLeft?.() === true;

/** Whether to go on with a response. That to a write is produced as long as it might arrive, because its client needs the outcome. */
export function awaitsResponse(requester: Requester | undefined, isOfWrite = false): boolean {
  return isOfWrite ? requester?.isGone?.() !== true : !hasLeft(requester);
}

/** The flow of a client address. Writes have their own, because all clients behind a proxy share an address. */
export function flowOf(source: RequestSource | undefined, isOfWrite = false): string {
  return `${isOfWrite ? "writes" : "reads"} ${source?.from?.replace(/:\d+$/, "")}`;
}
