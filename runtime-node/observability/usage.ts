/** Collects how much of each limit of a member is used, for its metrics. */
import type { GrpcServer } from "../../adapters/grpc/grpc-server.ts";
import type { HeldBytes } from "../../adapters/http2/held-bytes.ts";
import type { Usage } from "../../adapters/prometheus/limit-metrics.ts";
import type { ReplyMemory } from "../../core/api/reply-memory.ts";
import type { Replica } from "../../core/replica/replica.ts";
import type { ConnectionBuffers } from "../connections/connection-buffers.ts";
import type { HttpListener } from "../http/http-listener.ts";

interface Users {
  readonly replica: Replica;
  readonly grpc: GrpcServer;
  readonly listeners: readonly HttpListener[];
  readonly replyMemory: ReplyMemory;
  /** Of all listeners for HTTP/1.1. */
  readonly room: HeldBytes;
  readonly buffers: ConnectionBuffers;
}

/** By the names of the limits. Each address has a limit of connections of its own, so the busiest one counts. */
export async function usageOf({ replica, grpc, listeners, replyMemory, room, buffers }: Users): Promise<Record<string, Usage>> {
  const connections = await Promise.all(listeners.map((listener) => listener.connections()));
  const { calls, callsRefused, unsentBytes } = grpc.usage;
  return {
    ...replica.usage,
    connections: { used: Math.max(0, ...connections), refused: listeners.reduce((sum, { counts }) => sum + counts.connectionsDropped, 0) },
    calls: { used: calls, refused: callsRefused },
    buffered_bytes: { used: unsentBytes },
    incomplete_bytes: { used: room.bytes, refused: room.refused },
    connection_bytes: { used: buffers.bytes, refused: buffers.closed },
    kept_reply_bytes: { used: replyMemory.bytes },
  };
}
