/**
 * Node's module for HTTP, without what an import of it brings along. The namespace of an imported module contains all of its exports, and one
 * of them, `WebSocket`, makes Node load its own implementation of `fetch`. That takes 14 MB, which neither a member nor a command needs.
 */
import type * as http from "node:http";

// Older versions of Deno and Bun lack the function. Their module has no such cost.
const loaded: typeof http | undefined = process.getBuiltinModule?.("node:http");
export const { Agent, createServer, request, STATUS_CODES } = loaded ?? (await import("node:http"));
