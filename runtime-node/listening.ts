/** Opens the addresses of a member, each with the listeners that its protocols need. */
import type { MetricsSources } from "../adapters/prometheus/prometheus-metrics.ts";
import type { App, createApp } from "../core/api/app/create-app.ts";
import { type ClientUrl, addressesOf } from "./config/client-url.ts";
import { fetchFallback } from "./http/fetch-fallback.ts";
import { HttpListener, type HttpListenerOptions } from "./http/http-listener.ts";
import type { MemoryShares } from "./process/memory.ts";
import type { ServedNamespaces } from "./namespaces.ts";
import type { Refusal } from "./observability/refusal-notices.ts";
import type { Settings } from "./config/settings.ts";
import type { ListenerTls } from "./tls/listener-tls.ts";
import type { WebSockets } from "./http/web-sockets.ts";

interface ListenOptions {
  readonly urls: readonly string[];
  readonly served: App;
  /** For each address. */
  readonly connectionsMax: number;
  /** For all together. */
  readonly room: HttpListenerOptions["room"];
  readonly buffers: HttpListenerOptions["buffers"];
  readonly shared: Pick<Parameters<typeof createApp>[0], "bodyBytesMax" | "onError">;
  /** New listeners are added to it. */
  readonly listeners: HttpListener[];
  readonly tls?: ListenerTls;
  readonly onHttp2?: HttpListenerOptions["onHttp2"];
  readonly webSockets?: WebSockets;
  readonly namespaces?: ServedNamespaces | undefined;
  readonly onRefused: (refusal: Refusal) => void;
  readonly onDropped: (reason: string) => void;
}

/**
 * What `--max-connections` and the file descriptors for clients allow each address.
 * @param fitting what the memory can hold, which is the default
 */
export function connectionsMaxOf(settings: Settings, descriptors: number, fitting: MemoryShares["connections"]): number {
  const { "listen-client-http-urls": others = [], "listen-metrics-urls": metrics = [] } = settings;
  const addresses = addressesOf([...settings["listen-client-urls"], ...others, ...metrics]);
  const wanted = settings["max-connections"] || (addresses.some(({ secure }) => secure) ? fitting.secure : fitting.plain);
  return Math.min(wanted, Math.max(1, Math.floor(descriptors / addresses.length)));
}

/** Opens addresses. @returns them with the ports that the system has chosen */
export async function listenOn(options: ListenOptions) {
  const { urls, served, connectionsMax, shared, listeners, tls, onHttp2, webSockets, namespaces, onRefused, onDropped } = options;
  const fallback = fetchFallback(served, shared.onError, tls);
  const listenerOf = (more: Pick<HttpListenerOptions, "tls" | "onTls">): HttpListener =>
    new HttpListener({
      table: served.table,
      access: served.access,
      bodyBytesMax: shared.bodyBytesMax,
      onError: shared.onError,
      connectionsMax,
      room: options.room,
      buffers: options.buffers,
      fallback,
      ...(onHttp2 === undefined ? {} : { onHttp2 }),
      ...(webSockets === undefined ? {} : { webSockets }),
      ...(namespaces === undefined ? {} : { namespaces }),
      ...more,
      onRefused,
      onDropped,
    });
  const bound: ClientUrl[] = [];
  for (const { plain, secure, ...at } of addressesOf(urls)) {
    const behindTls = secure && tls !== undefined ? listenerOf({ tls }) : undefined;
    const first =
      plain || behindTls === undefined
        ? listenerOf(behindTls === undefined ? {} : { onTls: (socket) => behindTls.take(socket) })
        : behindTls;
    const port = at.socket === undefined ? await first.listen(at.host, at.port) : await first.listenOnSocket(at.socket);
    listeners.push(first);
    if (behindTls !== undefined && behindTls !== first) {
      behindTls.shareAPort();
      listeners.push(behindTls);
    }
    if (plain) bound.push({ ...at, port, secure: false });
    if (secure) bound.push({ ...at, port, secure: true });
  }
  return bound;
}

/** What all listeners have counted. */
export function sumOf(listeners: readonly HttpListener[]): ReturnType<MetricsSources["listeners"]> {
  const sum = (of: (listener: HttpListener) => number): number => listeners.reduce((total, listener) => total + of(listener), 0);
  return {
    connectionsDropped: sum(({ counts }) => counts.connectionsDropped),
    clientErrors: sum(({ counts }) => counts.clientErrors),
    openStreams: sum(({ counts }) => counts.openStreams),
    connections: Promise.all(listeners.map((listener) => listener.connections())).then((counts) => counts.reduce((a, b) => a + b, 0)),
  };
}
