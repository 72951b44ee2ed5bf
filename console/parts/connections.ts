/**
 * The WebSockets that all tabs of a browser share. This runs in a SharedWorker: a tab opens a watch and receives its messages, regardless
 * of which other tabs are closed, frozen or signed out.
 *
 * Each WebSocket carries the watches of one token at one path, because the member authorises them by the connection's token.
 */

/** Messages from a tab to the worker. */
export type FromTab =
  /** Opens a watch. */
  | OpenWatch
  /** Closes a watch. */
  | { readonly close: number }
  /** Heartbeat of the tab, sent after each `pong`. */
  | { readonly isHere: true }
  /** The tab is closed. */
  | { readonly isGone: true };

export interface OpenWatch {
  /** Chosen by the tab. */
  readonly open: number;
  /** URL for watches of the member to use, if there is no connection yet. */
  readonly at: string;
  /** Watch URLs of all reachable members. An existing connection to any of them is reused. */
  readonly others: readonly string[];
  /** Empty: none. */
  readonly token: string;
  /** As in core/api/v1/operations/watch-socket.ts. */
  readonly watch: object;
}

/** A message for a watch. null: the watch was closed and must be reopened. */
export interface ToTab {
  readonly id: number;
  readonly line: string | null;
}

/** The part of `MessagePort` that is used. */
export type TabPort = Pick<MessagePort, "postMessage" | "onmessage">;

/** Pings do not wake a hibernating store: its host responds to them. */
const PING_MS = 20_000;
/** Missed pings after which a tab counts as crashed or frozen. If it resumes, it finds that its watches were closed. */
const SILENT_PINGS_MAX = 6;
/** Idle connections stay open briefly, because the next page often watches the same member. */
const UNUSED_MS = 5_000;
/** Limit of the server. */
const WATCHES_MAX = 100;

interface Tab {
  readonly port: TabPort;
  /** The connection of each watch. */
  readonly watches: Map<number, Connection>;
  /** Number of pongs since the tab's last heartbeat. */
  silentPings: number;
}

export class Connections {
  readonly #open = new Set<Connection>();
  readonly #connect: (url: string) => WebSocket;

  /** @param connect opens a WebSocket */
  constructor(connect = (url: string): WebSocket => new WebSocket(url)) {
    this.#connect = connect;
  }

  /** Serves a tab. */
  add(port: TabPort): void {
    const tab: Tab = { port, watches: new Map(), silentPings: 0 };
    port.onmessage = ({ data }: MessageEvent<FromTab>) => {
      tab.silentPings = 0;
      if ("open" in data) this.#watch(tab, data);
      else if ("close" in data) tab.watches.get(data.close)?.end(tab, data.close);
      else if ("isGone" in data) leave(tab);
    };
  }

  #watch(tab: Tab, request: OpenWatch): void {
    let connection = [...this.#open].find((one) => one.isFor(request));
    if (connection === undefined) {
      const { at, token } = request;
      const url = at.replace("http", "ws") + (token === "" ? "" : `?token=${encodeURIComponent(token)}`);
      this.#open.add((connection = new Connection(request, this.#connect(url), (closed) => this.#open.delete(closed))));
    }
    connection.begin(tab, request);
  }
}

/** Closes the watches of a tab, and notifies it in case it resumes. */
function leave(tab: Tab): void {
  for (const [id, connection] of tab.watches) {
    connection.end(tab, id);
    notify(tab, id, null);
  }
}

const notify = ({ port }: Tab, id: number, line: string | null): void => port.postMessage({ id, line } satisfies ToTab);

class Connection {
  readonly #at: string;
  readonly #token: string;
  readonly #socket: WebSocket;
  readonly #onClosed: (self: Connection) => void;
  /** By the watch ID sent to the member. */
  readonly #watches = new Map<string, { readonly tab: Tab; readonly id: number }>();
  readonly #pings: ReturnType<typeof setInterval>;
  #unused: ReturnType<typeof setTimeout> | undefined;
  #count = 0;
  #hasReceived = true;
  /** Messages queued until the connection opens. */
  #waiting: string[] | undefined = [];

  constructor({ at, token }: OpenWatch, socket: WebSocket, onClosed: (self: Connection) => void) {
    this.#at = at;
    this.#token = token;
    this.#socket = socket;
    this.#onClosed = onClosed;
    socket.onopen = () => {
      for (const text of this.#waiting ?? []) socket.send(text);
      this.#waiting = undefined;
    };
    socket.onmessage = ({ data }) => this.#take(String(data));
    socket.onclose = () => this.#close();
    this.#pings = setInterval(() => this.#ping(), PING_MS);
  }

  isFor({ at, others, token }: OpenWatch): boolean {
    return token === this.#token && (at === this.#at || others.includes(this.#at)) && this.#watches.size < WATCHES_MAX;
  }

  begin(tab: Tab, { open: id, watch }: OpenWatch): void {
    clearTimeout(this.#unused);
    const name = String(++this.#count);
    this.#watches.set(name, { tab, id });
    tab.watches.set(id, this);
    this.#send({ id: name, watch });
  }

  end(tab: Tab, id: number): void {
    for (const [name, one] of this.#watches) {
      if (one.tab !== tab || one.id !== id) continue;
      this.#forget(name);
      this.#send({ id: name, cancel: true });
    }
  }

  #forget(name: string): void {
    const { tab, id } = this.#watches.get(name)!;
    tab.watches.delete(id);
    this.#watches.delete(name);
    if (this.#watches.size === 0) this.#unused = setTimeout(() => this.#close(), UNUSED_MS);
  }

  #send(message: object): void {
    const text = JSON.stringify(message);
    if (this.#waiting === undefined) this.#socket.send(text);
    else this.#waiting.push(text);
  }

  #take(text: string): void {
    this.#hasReceived = true;
    if (text === "pong") return this.#notifyAll(text);
    const { id: name, event } = JSON.parse(text) as { readonly id: string; readonly event: string };
    const watch = this.#watches.get(name);
    if (watch === undefined) return; // already closed locally
    notify(watch.tab, watch.id, text);
    if (event !== "end" && event !== "error") return;
    this.#forget(name);
    notify(watch.tab, watch.id, null);
  }

  /** Background tabs have throttled timers, so the worker sends the pings. */
  #ping(): void {
    if (!this.#hasReceived) return this.#close();
    this.#hasReceived = false;
    if (this.#waiting === undefined) this.#socket.send("ping");
  }

  #notifyAll(line: string): void {
    for (const tab of new Set([...this.#watches.values()].map((one) => one.tab))) if (++tab.silentPings > SILENT_PINGS_MAX) leave(tab);
    for (const { tab, id } of this.#watches.values()) notify(tab, id, line);
  }

  /** Also called for an unresponsive member, whose socket would take minutes to time out. */
  #close(): void {
    this.#socket.onopen = this.#socket.onmessage = this.#socket.onclose = null;
    this.#socket.close();
    clearInterval(this.#pings);
    clearTimeout(this.#unused);
    this.#onClosed(this);
    for (const { tab, id } of this.#watches.values()) {
      tab.watches.delete(id);
      notify(tab, id, null);
    }
    this.#watches.clear();
  }
}
