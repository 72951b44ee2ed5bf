/**
 * The WebSockets that all tabs of a browser share. This runs in a worker that the tabs have in common: a tab asks for a watch, and gets what
 * arrives for it. So it does not matter which tabs are closed, frozen or signed out.
 *
 * A WebSocket carries the watches of one token at one path, because the member gives each of them what its owner may read.
 */

/** What a tab sends. */
export type FromTab =
  /** Opens a watch. */
  | OpenWatch
  /** Ends one. */
  | { readonly close: number }
  /** The tab still runs. Sent after each `pong`. */
  | { readonly isHere: true }
  /** The tab is closed. */
  | { readonly isGone: true };

export interface OpenWatch {
  /** Chosen by the tab. */
  readonly open: number;
  /** URL for watches of the member to use, if there is no connection yet. */
  readonly at: string;
  /** Those of all members that respond. A connection to one of them is as good. */
  readonly others: readonly string[];
  /** Empty: none. */
  readonly token: string;
  /** As in core/api/v1/operations/watch-socket.ts. */
  readonly watch: object;
}

/** What arrived for a watch. null: it has ended, and has to be opened again. */
export interface ToTab {
  readonly id: number;
  readonly line: string | null;
}

/** The part of `MessagePort` that is used. */
export type TabPort = Pick<MessagePort, "postMessage" | "onmessage">;

/** The host of a sleeping store answers pings without waking it. */
const PING_MS = 20_000;
/** Pings after which a silent tab has crashed or is frozen. If it continues, it learns that its watches have ended. */
const SILENT_PINGS_MAX = 6;
/** A page that follows another one often watches the same member. */
const UNUSED_MS = 5_000;
/** Limit of the server. */
const WATCHES_MAX = 100;

interface Tab {
  readonly port: TabPort;
  /** The connection of each watch. */
  readonly watches: Map<number, Connection>;
  /** Number of pongs since the tab has answered. */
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

  #watch(tab: Tab, asked: OpenWatch): void {
    let connection = [...this.#open].find((one) => one.isFor(asked));
    if (connection === undefined) {
      const { at, token } = asked;
      const url = at.replace("http", "ws") + (token === "" ? "" : `?token=${encodeURIComponent(token)}`);
      this.#open.add((connection = new Connection(asked, this.#connect(url), (closed) => this.#open.delete(closed))));
    }
    connection.begin(tab, asked);
  }
}

/** Ends the watches of a tab, which is told in case it continues. */
function leave(tab: Tab): void {
  for (const [id, connection] of tab.watches) {
    connection.end(tab, id);
    tell(tab, id, null);
  }
}

const tell = ({ port }: Tab, id: number, line: string | null): void => port.postMessage({ id, line } satisfies ToTab);

class Connection {
  readonly #at: string;
  readonly #token: string;
  readonly #socket: WebSocket;
  readonly #onClosed: (self: Connection) => void;
  /** By the ID that the member knows. */
  readonly #watches = new Map<string, { readonly tab: Tab; readonly id: number }>();
  readonly #pings: ReturnType<typeof setInterval>;
  #unused: ReturnType<typeof setTimeout> | undefined;
  #count = 0;
  #isHeard = true;
  /** What is sent as soon as the connection is open. */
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
    this.#isHeard = true;
    if (text === "pong") return this.#tellAll(text);
    const { id: name, event } = JSON.parse(text) as { readonly id: string; readonly event: string };
    const watch = this.#watches.get(name);
    if (watch === undefined) return; // it was ended here
    tell(watch.tab, watch.id, text);
    if (event !== "end" && event !== "error") return;
    this.#forget(name);
    tell(watch.tab, watch.id, null);
  }

  /** The timers of tabs in the background are slow, so the pings for their watches come from here. */
  #ping(): void {
    if (!this.#isHeard) return this.#close();
    this.#isHeard = false;
    if (this.#waiting === undefined) this.#socket.send("ping");
  }

  #tellAll(line: string): void {
    for (const tab of new Set([...this.#watches.values()].map((one) => one.tab))) if (++tab.silentPings > SILENT_PINGS_MAX) leave(tab);
    for (const { tab, id } of this.#watches.values()) tell(tab, id, line);
  }

  /** Also if the member no longer answers, in which case the socket itself would take minutes to end. */
  #close(): void {
    this.#socket.onopen = this.#socket.onmessage = this.#socket.onclose = null;
    this.#socket.close();
    clearInterval(this.#pings);
    clearTimeout(this.#unused);
    this.#onClosed(this);
    for (const { tab, id } of this.#watches.values()) {
      tab.watches.delete(id);
      tell(tab, id, null);
    }
    this.#watches.clear();
  }
}
