/**
 * Watches over the connection that all tabs of the browser share. Browsers without shared workers, such as some on phones, open a connection
 * for each watch.
 */
import { socketBody } from "../../client/transport/socket-body.ts";
import type { FromTab, OpenWatch, ToTab } from "./connections.ts";

/** Name of the worker's script, in the same folder as this one. Set by scripts/build-console.ts. */
declare const WORKER_SCRIPT: string;

const encoder = new TextEncoder();
/** Message handler of each watch. */
const readers = new Map<number, (line: string | null) => void>();
let count = 0;
/** null: this browser has none. */
let worker: MessagePort | null | undefined;

const post = (message: FromTab): void => worker?.postMessage(message);

function openWorker(): MessagePort | null {
  try {
    const shared = new SharedWorker(new URL(WORKER_SCRIPT, import.meta.url));
    shared.onerror = () => {
      worker = null;
      for (const read of readers.values()) read(null);
    };
    shared.port.onmessage = ({ data: { id, line } }: MessageEvent<ToTab>) => {
      if (line === "pong") post({ isHere: true });
      readers.get(id)?.(line);
    };
    addEventListener("pagehide", () => post({ isGone: true }));
    return shared.port;
  } catch {
    return null;
  }
}

/**
 * Reads a watch like the body of a response, with each message as a line.
 * @param url of the watch, as for a WebSocket of its own
 * @param members URLs of the members that respond
 * @param signal ends the watch
 */
export function sharedSocketBody(url: string, members: readonly string[], signal: AbortSignal): ReadableStream<Uint8Array> {
  if (worker === undefined) worker = openWorker(); // not after a failure: the member that serves its script may be down
  if (worker === null) return socketBody(url, signal);
  const id = ++count;
  return new ReadableStream({
    start: (controller) => {
      const end = (): void => {
        signal.removeEventListener("abort", close);
        readers.delete(id);
        controller.close();
      };
      const close = (): void => {
        post({ close: id });
        end();
      };
      readers.set(id, (line) => (line === null ? end() : controller.enqueue(encoder.encode(`${line}\n`))));
      post({ open: id, ...watchRequestOf(url, members) });
      signal.addEventListener("abort", close);
      if (signal.aborted) close();
    },
  });
}

/** The watch that a URL describes, as a message. */
function watchRequestOf(url: string, members: readonly string[]): Omit<OpenWatch, "open"> {
  const [at = "", query = ""] = url.split("?");
  const fields = new Map(query.split("&").map((field) => field.split("=") as [string, string]));
  const token = decodeURIComponent(fields.get("token") ?? "");
  const keys = ["key", "from", "to"].flatMap((name) => {
    const encoded = fields.get(name);
    // The bytes of a key need not be text.
    return encoded === undefined
      ? []
      : [[name, { base64: btoa(encoded.replace(/%(..)/g, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)))) }]];
  });
  const { pathname } = new URL(at);
  const path = pathname.slice(pathname.lastIndexOf("/v1/"));
  return {
    at,
    others: members.map((member) => member + path),
    token,
    watch: { ...Object.fromEntries(keys), after: Number(fields.get("after")) },
  };
}
