/**
 * Reads a long poll whose headers the store has sent early, so that it does not occupy one of a Worker's six connections. See
 * core/api/v1/framework/early-headers.ts. A store that does not know the header responds as usual.
 */
import { linesOf } from "./lines.ts";
import type { CallResponse, StoreResponse } from "./process-batches.ts";

export const EARLY_HEADERS = "quorate-early-headers";
/** The store sends a heartbeat every 2 s. After this much silence, one is missing. */
export const HEARTBEAT_OVERDUE_MS = 3_000;

const DATA = "data: ";

interface Reply {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | undefined>>;
  readonly body: string;
}

/**
 * Returns the response that the call would have got without early headers.
 * @param onHeartbeat called whenever data arrives @throws Error if the stream ends without it
 */
export async function finalResponse(response: StoreResponse, onHeartbeat: () => void): Promise<CallResponse> {
  if (!response.headers.has(EARLY_HEADERS)) return response;
  const noteData = async <T>(read: Promise<T>): Promise<T> => {
    const result = await read;
    onHeartbeat();
    return result;
  };
  let reply: Reply | undefined;
  // Read to the end, because cancelling the body would close the connection.
  for await (const line of linesOf(response.body!, noteData)) {
    if (line.startsWith(DATA)) reply = JSON.parse(line.slice(DATA.length)) as Reply;
  }
  if (reply === undefined) throw new Error("the response has ended before the wait");
  const { status, headers, body } = reply;
  const get = (name: string): string | null => headers[name] ?? response.headers.get(name);
  return { status, ok: status >= 200 && status < 300, headers: { get, has: (name) => get(name) !== null }, text: async () => body };
}
