/**
 * The watches of one WebSocket. A socket can watch several ranges, each with an ID that the client chooses.
 *
 *     → {"id": "jobs", "watch": {"prefix": "jobs/", "after": 41}}
 *     ← {"id": "jobs", "event": "open", "data": {"revision": 41}}
 *     ← {"id": "jobs", "event": "change", "data": {"events": […], "revision": 42}}
 *     → {"id": "jobs", "cancel": true}
 *     ← {"id": "jobs", "event": "end"}
 *
 * Events and their data are the same as in the stream of server-sent events at the same path, and `after` resumes a watch. A range in the
 * query of the URL is watched from the start, with an empty ID. `ping` is answered with `pong`. A slow client gets nothing more until it
 * has read what was sent; in the meantime its watches fall back to the history of the store, like all watches. An invalid message is
 * answered with an `error`, with the problem as its data.
 */
import * as z from "zod";
import { utf8Encode } from "../../../bytes/utf8.ts";
import {
  errBadField,
  errEventTooLarge,
  errInternal,
  errInvalidAuthToken,
  errNoLeader,
  errPermissionDenied,
  errWaitCanceled,
  isQuorateError,
} from "../../../errors.ts";
import type { V1Services } from "../framework/services.ts";
import { FIELD_MESSAGES, badField } from "../framework/field-messages.ts";
import { isLarge, jsonSteps } from "../framework/long-json.ts";
import { problemOf } from "../../http/problem.ts";
import type { ServerEvent } from "../framework/waiting.ts";
import { type WatchParams, type Watching, changesOf, checkWatch, isLongAgo } from "./watch.ts";
import { WatchProgress } from "./watch-progress.ts";
import { bytesField } from "../framework/wire.ts";
import { scheduleChunks } from "../framework/scheduled-events.ts";
import type { TextSocket } from "../../http/text-socket.ts";

/** A WebSocket that may outlive its member. */
export interface ResumableSocket extends TextSocket {
  /**
   * Stores what the socket watches, on hosts that can suspend a member while its sockets stay open. `resume` gets the last stored value.
   * @throws QuorateError badField if it is too large to be stored
   */
  keep?(watches: readonly PersistedWatch[]): void;
  /** With `keep`. The host calls the listener from time to time, to store how far the watches without events have got. */
  onCheckpoint?(listener: () => void): void;
}

/** A running watch. Everything up to `asked.after` has been sent. Hosts persist this, so its field names must not change. */
export interface PersistedWatch {
  readonly id: string;
  readonly asked: WatchParams;
}

type SocketServices = Pick<V1Services, "onInternalError" | "scheduler" | "memoryLimits">;

interface OpenWatch {
  asked: WatchParams;
  readonly canceled: AbortController;
  /** Only if the host stores watches, or the client has requested progress. */
  readonly progress: WatchProgress | undefined;
}

/** The outcome of sending an event. `behind`: it was sent, and many more are probably pending. */
type Sent = "sent" | "behind" | "end";

/** A message of this length suggests that more are pending. */
const LARGE_CHARS = 16 * 1024;
/** Maximum number of watches of a socket. Each can have one batch of changes in progress. */
export const SOCKET_WATCHES_MAX = 100;
/** A socket with more watches cancels them through the scheduler, because hundreds of sockets may close together. */
const SYNC_CANCEL_MAX = 4;
/** Interval of `progress` events. Counted in revisions, because a suspended member has no timers. */
const PROGRESS_REVISIONS = 100;
const ID_CHARS_MAX = 128;
/** Maximum UTF-8 bytes per UTF-16 code unit. */
const BYTES_PER_CHAR_MAX = 3;
/** Close code of RFC 6455 section 7.4.1 for a policy violation. */
const POLICY = 1008;
/** Close code "Try Again Later" of IANA's registry. */
const TRY_AGAIN = 1013;
/** Maximum number of unsent errors and pongs, for clients that do not read them. */
const RESPONSES_WAITING_MAX = 100;
/** The same limit for responses queued behind a long message, which is not the client's fault. */
const RESPONSES_BEHIND_MAX = 10_000;

const watchIn = z.strictObject({
  key: bytesField.optional(),
  prefix: bytesField.optional(),
  from: bytesField.optional(),
  to: bytesField.optional(),
  after: z.int().min(0).optional(),
  noPut: z.boolean().default(false),
  noDelete: z.boolean().default(false),
  prev: z.boolean().default(false),
});
const id = z.string().max(ID_CHARS_MAX);
const messageIn = z.union([z.strictObject({ id, watch: watchIn }), z.strictObject({ id, cancel: z.literal(true) })]);

export class WatchSocket {
  readonly #socket: ResumableSocket;
  readonly #watching: Watching;
  readonly #services: SocketServices;
  readonly #isLink: boolean;
  readonly #watches = new Map<string, OpenWatch>();
  #isClosed = false;
  /** Whether a part of a message was sent, but not the last one. */
  #isInParts = false;
  readonly #responsesLeft = { waiting: RESPONSES_WAITING_MAX, behind: RESPONSES_BEHIND_MAX };
  #last: Promise<unknown> = Promise.resolve();

  /** @param isLink whether a presigned link opened the socket, so that only the watch in its query is allowed */
  constructor(socket: ResumableSocket, watching: Watching, services: SocketServices, isLink = false) {
    this.#isLink = isLink;
    this.#socket = socket;
    this.#watching = watching;
    this.#services = services;
  }

  /** Starts serving the socket. @param first the watch in the query of the URL */
  run(first: WatchParams | undefined): void {
    this.#listen();
    if (first !== undefined && !this.#isClosed) this.#open("", first);
  }

  /** Continues the watches that the socket had before the member was suspended. */
  resume(watches: readonly PersistedWatch[]): void {
    this.#listen();
    if (this.#isClosed) return;
    for (const { id: name, asked: params } of watches) this.#start(name, params, true);
  }

  #listen(): void {
    const { member } = this.#watching;
    const subscriptions = [
      // The client continues at a member that learns of changes.
      member.onLeaderless?.(() => this.#fail(errNoLeader(), TRY_AGAIN, "this member has no leader")),
      member.onRevoked?.(() => this.#fail(errInvalidAuthToken(), POLICY, "the token was revoked")),
    ];
    this.#socket.onClose(() => {
      for (const unsubscribe of subscriptions) unsubscribe?.();
      this.#closed();
    });
    this.#socket.onMessage((text) => this.#message(text));
    this.#socket.onCheckpoint?.(() => this.#checkpoint());
  }

  /** Otherwise a quiet watch would resume at its last event: it would read all history since, or be reset if that is compacted. */
  #checkpoint(): void {
    let hasMoved = false;
    for (const [name, watch] of this.#watches) {
      const { after = 0, wait } = watch.asked;
      const revision = watch.progress?.revision;
      if (revision === undefined || revision <= after) continue;
      if (wait && Math.floor(revision / PROGRESS_REVISIONS) > Math.floor(after / PROGRESS_REVISIONS))
        this.#respond(JSON.stringify({ id: name, event: "progress", data: { events: [], revision } }));
      watch.asked = { ...watch.asked, after: revision };
      hasMoved = true;
    }
    try {
      if (hasMoved && !this.#isClosed) this.#persist();
    } catch (error) {
      // Longer revisions may no longer fit. The earlier ones remain stored, and are still correct.
      if (!isQuorateError(error)) this.#services.onInternalError(error);
    }
  }

  /** Fails every watch and closes the socket. */
  #fail(error: Error, code: number, reason: string): void {
    for (const name of this.#watches.size === 0 ? [""] : this.#watches.keys()) this.#refuse(name, error);
    this.#socket.close(code, reason);
    this.#closed();
  }

  #closed(): void {
    this.#isClosed = true;
    const watches = [...this.#watches.values()];
    this.#watches.clear();
    const end = (): void => {
      const why = errWaitCanceled(); // without a reason, each would get one with its own stack
      for (const { canceled } of watches) canceled.abort(why);
    };
    if (watches.length <= SYNC_CANCEL_MAX) end();
    else void this.#services.scheduler.pause().then(end);
  }

  #message(text: string): void {
    if (this.#isClosed) return;
    if (text === "ping") {
      if (this.#watches.get("")?.asked.wait) this.#checkpoint();
      return this.#respond("pong");
    }
    let name = "";
    try {
      const sent = readMessage(text);
      name = typeof sent["id"] === "string" ? sent["id"] : "";
      const result = messageIn.safeParse(sent, FIELD_MESSAGES);
      if (!result.success) throw validationError(sent);
      const message = result.data;
      if ("watch" in message && this.#isLink) throw errPermissionDenied();
      if ("watch" in message) this.#open(message.id, message.watch);
      else this.#cancel(message.id);
    } catch (error) {
      this.#refuse(name, error);
    }
  }

  /** Opens a watch. @throws QuorateError badField, permissionDenied, … */
  #open(name: string, params: WatchParams): void {
    if (this.#watches.has(name)) throw errBadField("id", `id: must be unique; the watch ${JSON.stringify(name)} already exists`);
    if (this.#watches.size >= SOCKET_WATCHES_MAX)
      throw errBadField("watch", `watch: a socket can have at most ${SOCKET_WATCHES_MAX} watches`);
    checkWatch(this.#watching, params);
    this.#start(name, { ...params, after: params.after ?? this.#watching.member.store.revision }, false);
  }

  /**
   * @param resumed whether it was open before, so that the client needs no `open` event.
   * @throws QuorateError badField if it cannot be stored
   */
  #start(name: string, params: WatchParams, resumed: boolean): void {
    const canceled = new AbortController();
    const progress = this.#socket.keep || params.wait ? new WatchProgress(this.#watching, () => this.#checkpoint()) : undefined;
    this.#watches.set(name, { asked: params, canceled, progress });
    try {
      this.#persist();
    } catch (error) {
      this.#watches.delete(name);
      throw error;
    }
    void this.#pump(name, params, resumed, canceled.signal);
  }

  #persist(): void {
    this.#socket.keep?.([...this.#watches].map(([name, { asked: params }]) => ({ id: name, asked: params })));
  }

  #forget(name: string): void {
    this.#watches.delete(name);
    this.#persist();
  }

  #cancel(name: string): void {
    const watch = this.#watches.get(name);
    if (watch === undefined) throw errBadField("id", `id: must be the ID of a watch; ${JSON.stringify(name)} does not exist`);
    watch.canceled.abort();
  }

  /** Sends the events of a watch. Never rejects. */
  async #pump(name: string, params: WatchParams, resumed: boolean, signal: AbortSignal): Promise<void> {
    const changes = changesOf(this.#watches.get(name)?.progress?.watching ?? this.#watching, params, signal);
    const send = async (step: IteratorResult<ServerEvent>): Promise<Sent> => {
      if (step.done === true || signal.aborted) return "end";
      const { event, id: revision, data } = step.value;
      const beginsInPast = event === "open" && isLongAgo(this.#watching, revision);
      // Even one revision can be long.
      if (event === "open" && !beginsInPast && revision! < this.#watching.member.store.revision) await this.#services.scheduler.pause();
      if (resumed && event === "open") return beginsInPast ? "behind" : "sent";
      const chars = await this.#send({ id: name, event }, data, revision!);
      const open = this.#watches.get(name);
      if (open === undefined) return "end"; // the socket is closed
      open.asked = { ...params, after: revision };
      this.#persist();
      return beginsInPast || chars >= LARGE_CHARS ? "behind" : "sent";
    };
    try {
      for (let isBehind = false; ;) {
        // A lagging watch fetches events only when it may send, so that they are not buffered for a stalled client.
        let next: Promise<IteratorResult<ServerEvent>> | undefined;
        let sent: Sent | undefined = isBehind
          ? await this.#enqueue(async () => {
              await this.#services.scheduler.pause();
              const step = await Promise.race([(next = changes.next()), this.#yieldTwice()]);
              return step && send(step);
            })
          : undefined;
        if (sent === undefined) {
          const step = await (next ?? changes.next());
          sent = await this.#enqueue(() => send(step));
        }
        if (sent === "end") break;
        isBehind = sent === "behind";
      }
      this.#forget(name); // first, because the client can reuse the ID as soon as it reads `end`
      await this.#socket.send(JSON.stringify({ id: name, event: "end" }));
    } catch (error) {
      if (this.#isClosed && isQuorateError(error)) return;
      this.#forget(name);
      this.#refuse(name, error);
    } finally {
      await changes.return(undefined);
    }
  }

  /** Serialises messages: each is encoded after the socket has accepted the previous one. */
  #enqueue<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#last.then(work);
    this.#last = done.catch(() => {}); // its caller gets the error
    return done;
  }

  /** Yields long enough for a watch to fetch events that are already available. */
  async #yieldTwice(): Promise<undefined> {
    await this.#services.scheduler.pause();
    await this.#services.scheduler.pause();
  }

  /** @throws QuorateError replyTooLarge */
  #checkSize(text: string, revision: number): void {
    const { messageBytesMax: max = Infinity } = this.#socket;
    if (text.length <= max / BYTES_PER_CHAR_MAX) return;
    const bytes = utf8Encode(text).length;
    if (bytes > max) throw errEventTooLarge(revision, bytes, max);
  }

  /** Sends a message, in slices if its data has a long list. @returns its length @throws QuorateError replyTooLarge */
  async #send(message: object, data: unknown, revision: number): Promise<number> {
    const socket = this.#socket;
    let text = `${JSON.stringify(message).slice(0, -1)},"data":`;
    let sent = 0;
    const nextChunk = scheduleChunks(this.#services, jsonSteps(data), isLarge(data));
    for (let next = await nextChunk(); ; next = await nextChunk(() => this.#services.scheduler.pause())) {
      if (this.#isClosed) return sent;
      text += next.value;
      if (next.done === true) break;
      if (socket.sendPart !== undefined) {
        this.#isInParts = true;
        await socket.sendPart(text, false);
        [text, sent] = ["", sent + text.length];
      }
      if (this.#isClosed) return sent;
    }
    text += "}";
    this.#isInParts = false;
    this.#checkSize(text, revision);
    await (sent === 0 ? socket.send(text) : socket.sendPart!(text, true));
    return sent + text.length;
  }

  #refuse(name: string, error: unknown): void {
    const known = isQuorateError(error) ? error : undefined;
    if (known === undefined) this.#services.onInternalError(error);
    this.#respond(JSON.stringify({ id: name, event: "error", data: problemOf(known ?? errInternal()) }));
  }

  /** Responds to a client message, or disconnects the client if too many responses are unread. */
  #respond(text: string): void {
    const kind = this.#isInParts ? "behind" : "waiting";
    if (this.#responsesLeft[kind] === 0) return this.#socket.close(POLICY, "too many unread responses");
    this.#responsesLeft[kind]--;
    void this.#socket.send(text).finally(() => this.#responsesLeft[kind]++);
  }
}

/** @throws QuorateError badField */
function readMessage(text: string): Record<string, unknown> {
  let sent: unknown;
  try {
    sent = JSON.parse(text);
  } catch (error) {
    throw errBadField("message", `message: must be valid JSON: ${(error as Error).message}`);
  }
  if (typeof sent !== "object" || sent === null || Array.isArray(sent)) throw errBadField("message", "message: must be a JSON object");
  return sent as Record<string, unknown>;
}

/**
 * The error for an invalid message. Chooses the alternative that the client meant, because a union alone does not say which field is
 * invalid.
 */
function validationError(sent: Record<string, unknown>): Error {
  const schema = "cancel" in sent ? messageIn.options[1] : messageIn.options[0];
  const result = schema.safeParse(sent, FIELD_MESSAGES);
  return result.success ? errBadField("message", "message: must contain either watch or cancel") : badField(result.error, "message");
}
