/**
 * WebSockets that stay open while their Durable Object sleeps, at no cost except for messages. The platform stores the watches of each
 * socket and the revision that they have reached. The next instance continues from there with the stored revisions.
 */
import type { ApiRequest } from "../core/api/http/exchange.ts";
import { type ConnectionInfo, pathAndQuery } from "../core/api/http/exchange-fetch.ts";
import { RequestCredentials } from "../core/api/v1/framework/request-credentials.ts";
import type { V1Sockets } from "../core/api/v1/routes.ts";
import type { PersistedWatch, ResumableSocket } from "../core/api/v1/operations/watch-socket.ts";
import { EMPTY } from "../core/bytes/bytes.ts";
import { errBadField } from "../core/errors.ts";
import type { StoreView } from "../core/store/store-view.ts";

/** The platform's limit for the data stored with a socket. */
const ATTACHMENT_BYTES_MAX = 16_384;
/** The platform's limit for a message. Larger ones are lost without an error. */
const MESSAGE_BYTES_MAX = 32 * 2 ** 20;
/** Above this many unsent bytes, sending waits. The platform's queue has no limit, and counts towards the memory of the isolate. */
const BUFFERED_BYTES_MAX = 256 * 1024;
/** A socket has no drain event, so it is polled. The interval doubles between these bounds. */
const DRAIN_POLL_MS_MIN = 5;
const DRAIN_POLL_MS_MAX = 1_000;
const OPEN = 1;
/** RFC 6455 section 7.4.1: policy violation. */
const POLICY = 1008;
/** RFC 6455 section 7.4.1: try again later, with a new connection. */
const AGAIN = 1013;

/** Maximum number of revisions between checkpoints, which is the history that the next instance reads for its watches. */
const CHECKPOINT_REVISIONS_MAX = 200;

/** The credentials with which a socket was opened. */
interface Opener {
  /** Authorization header of the request, if any. */
  readonly authorization: string | undefined;
  /** User whom the host has recognised without a header: the owner. */
  readonly user: string | undefined;
}

interface Attachment extends Omit<Opener, "user"> {
  readonly user?: string | undefined;
  readonly watches: readonly PersistedWatch[];
}

interface Listeners {
  message: (text: string) => void;
  closed: () => void;
  checkpoint: () => void;
}

export interface SocketsOptions {
  readonly sockets: V1Sockets;
  readonly store: Pick<StoreView, "revision" | "compactedRevision">;
  readonly onError: (error: unknown) => void;
}

export class HibernatingSockets {
  readonly #options: SocketsOptions;
  readonly #listeners = new Map<HibernatableWebSocket, Listeners>();
  /** Revision of the last checkpoint. A resumed watch stores its position by itself, once it has caught up. */
  #checkpointed: number;

  constructor(options: SocketsOptions) {
    this.#options = options;
    this.#checkpointed = options.store.revision;
  }

  /**
   * Returns `ConnectionInfo.upgrade` for a request.
   * @param user overrides the request's credentials
   * @param accept passes the socket to the platform
   */
  upgradeFor(request: Request, user: string | undefined, accept: (socket: HibernatableWebSocket) => void): ConnectionInfo["upgrade"] {
    return (onSocket) => {
      const opening = requestOf(pathAndQuery(request.url), (name) => request.headers.get(name) ?? undefined, user);
      const { 0: client, 1: server } = new WebSocketPair();
      accept(server);
      onSocket(this.#textSocket(server, { authorization: new RequestCredentials(opening).header("authorization"), user }));
      return new Response(null, { status: 101, webSocket: client });
    };
  }

  /** Continues the sockets of a previous instance. */
  async resume(sockets: readonly HibernatableWebSocket[]): Promise<void> {
    for (const socket of sockets) {
      try {
        const { authorization, user, watches } = socket.deserializeAttachment() as Attachment;
        const header = (name: string): string | undefined => (name === "authorization" ? authorization : undefined);
        const resumed = await this.#options.sockets.resume(requestOf({ path: "/v1/watch", query: "" }, header, user), watches);
        if (typeof resumed === "function") resumed(this.#textSocket(socket, { authorization, user }));
        else socket.close(POLICY, "permissions have changed: open a new socket");
      } catch (error) {
        this.#options.onError(error);
        socket.close(AGAIN, "the socket could not be resumed: open a new one");
      }
    }
  }

  /**
   * Stores how far the watches have got, if that is due. Call it after each request and alarm, because the platform does not announce that
   * the object will sleep. A checkpoint visits every socket, so it is made less often when there are many.
   */
  checkpoint(): void {
    const { revision, compactedRevision } = this.#options.store;
    const interval = Math.min(this.#listeners.size, CHECKPOINT_REVISIONS_MAX);
    if (revision - this.#checkpointed < interval && compactedRevision <= this.#checkpointed) return;
    this.#checkpointed = revision;
    for (const listeners of this.#listeners.values()) listeners.checkpoint();
  }

  message(socket: HibernatableWebSocket, data: string | ArrayBuffer): void {
    this.#listeners.get(socket)?.message(typeof data === "string" ? data : "");
  }

  closed(socket: HibernatableWebSocket): void {
    const listeners = this.#listeners.get(socket);
    this.#listeners.delete(socket);
    listeners?.closed();
  }

  #textSocket(socket: HibernatableWebSocket, opener: Opener): ResumableSocket {
    const listeners: Listeners = { message: () => {}, closed: () => {}, checkpoint: () => {} };
    this.#listeners.set(socket, listeners);
    saveAttachment(socket, { ...opener, watches: [] });
    const isFull = (): boolean => socket.bufferedAmount > BUFFERED_BYTES_MAX && socket.readyState === OPEN && this.#listeners.has(socket);
    let drained: Promise<void> | undefined;
    return {
      messageBytesMax: MESSAGE_BYTES_MAX,
      send: (text) => {
        try {
          socket.send(text);
        } catch {
          this.closed(socket); // it is closing, which the platform reports later or not at all
        }
        return isFull() ? (drained ??= waitWhile(isFull).finally(() => (drained = undefined))) : Promise.resolve();
      },
      close: (code, reason) => socket.close(code, reason),
      onMessage: (listener) => void (listeners.message = listener),
      onClose: (listener) => void (listeners.closed = listener),
      onCheckpoint: (listener) => void (listeners.checkpoint = listener),
      keep: (watches) => saveAttachment(socket, { ...opener, watches }),
    };
  }
}

/** The timer also keeps the object from sleeping before a watch has stored what it has sent. */
async function waitWhile(condition: () => boolean): Promise<void> {
  for (let ms = DRAIN_POLL_MS_MIN; condition(); ms = Math.min(2 * ms, DRAIN_POLL_MS_MAX))
    await new Promise((resolve) => setTimeout(resolve, ms));
}

/** @throws QuorateError badField */
function saveAttachment(socket: HibernatableWebSocket, attachment: Attachment): void {
  try {
    socket.serializeAttachment(attachment);
  } catch (error) {
    const limit = `the watches of one socket can have up to ${ATTACHMENT_BYTES_MAX} bytes`;
    throw errBadField("watch", `watch: ${limit}: open another socket (${(error as Error).message})`);
  }
}

function requestOf(
  { path, query }: { path: string; query: string },
  header: (name: string) => string | undefined,
  certificateName: string | undefined,
): ApiRequest {
  return { method: "GET", path, query, header, certificateName, body: EMPTY };
}
