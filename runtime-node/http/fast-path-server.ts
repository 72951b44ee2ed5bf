/** All connections of a listener that Node's server does not serve, or not yet: see fast-path-connection.ts. */
import type { Socket } from "node:net";
import type { Access } from "../../core/api/http/access.ts";
import type { ApiReply, ReplySink } from "../../core/api/http/exchange.ts";
import type { RouteTable, TableRoute } from "../../core/api/http/route-table.ts";
import type { ConnectionBuffers } from "../connections/connection-buffers.ts";
import { casedAs } from "./header-case.ts";
import type { ServedNamespaces } from "../namespaces.ts";
import { RegularConnection, type RegularHost } from "./fast-path-connection.ts";
import type { RegularRequest } from "./fast-path-request.ts";
import { checkedValue } from "./reply-headers.ts";
import { throttleReads } from "../../adapters/node-internals/node-internals.ts";

export interface RegularServerOptions extends Pick<
  RegularHost,
  "room" | "scheduler" | "largeRequests" | "certificateNameOf" | "onError" | "streams"
> {
  readonly table: RouteTable;
  readonly access: Access;
  readonly isTls: boolean;
  readonly buffers: ConnectionBuffers;
  /** Requests for namespaces are left to Node. */
  readonly namespaces?: Pick<ServedNamespaces, "isElsewhere">;
  /** Maximum size of a request body. */
  readonly bodyBytesMax: number;
  /** Number of checks after which an idle connection is closed. */
  readonly idleChecks: number;
}

/** Larger bodies arrive in several pieces, for which Node has limits and timeouts. */
const BODY_BYTES_MAX = 64 * 1024;
/** Paths by their beginnings, which decide the headers of the access policy and their letter case. */
const KINDS = ["/v1/", "/v3/", "/v2/", "/"];
/** Headers that the access policy replaces. */
const OF_POLICY = /^access-control-allow-/;

export class RegularServer implements RegularHost {
  isClosing = false;
  readonly bodyBytesMax: number;
  readonly onError: RegularHost["onError"];
  readonly room: RegularHost["room"];
  readonly scheduler: RegularHost["scheduler"];
  readonly largeRequests: RegularHost["largeRequests"];
  readonly #options: RegularServerOptions;
  readonly #connections = new Set<RegularConnection>();
  /** Lines of headers that do not change, which many replies share. */
  readonly #known = new WeakMap<object, string>();
  /** The lines that the access policy adds, for the beginnings of `KINDS`. */
  readonly #added: readonly string[];
  #checks = 0;

  constructor(options: RegularServerOptions) {
    this.#options = options;
    this.onError = options.onError;
    this.room = options.room;
    this.scheduler = options.scheduler;
    this.largeRequests = options.largeRequests;
    this.bodyBytesMax = Math.min(BODY_BYTES_MAX, options.bodyBytesMax);
    const added = (path: string): string =>
      this.#lines(options.access.headersFor({ status: 200, headers: {}, body: "" as never }, undefined, path), path);
    this.#added = KINDS.map(added);
  }

  /** @param toServer passes the connection to Node's server */
  serve(socket: Socket, toServer: (socket: Socket) => void): void {
    const connection = new RegularConnection(socket, this, (left) => {
      this.#connections.delete(connection);
      toServer(left);
      throttleReads(left, this.scheduler);
    });
    connection.checked = this.#checks;
    this.#options.buffers.keptBy(socket, connection);
    this.#connections.add(connection);
    socket.once("close", () => {
      this.#connections.delete(connection);
      connection.closed();
    });
  }

  routeFor({ method, target, fields }: RegularRequest, path: string): TableRoute | undefined {
    const { access, table, isTls, namespaces } = this.#options;
    if (namespaces !== undefined && namespaces.isElsewhere(target, (name) => valueOf(fields, name))) return undefined;
    if (this.isClosing || (!isTls && !access.anyHost && access.refuseHost(fields[fields.indexOf("host") + 1]) !== undefined))
      return undefined;
    const route = table.find(method, path);
    return route?.kind === "stream" ? undefined : route;
  }

  headersOf(reply: ApiReply, path: string): string {
    const { access } = this.#options;
    if (!access.openToAll) return this.#lines(access.headersFor(reply, undefined, path), path);
    let lines = this.#known.get(reply.headers);
    if (lines === undefined) {
      lines = this.#lines(reply.headers, path, OF_POLICY);
      if (Object.isFrozen(reply.headers)) this.#known.set(reply.headers, lines);
    }
    return lines + this.#added[KINDS.findIndex((begin) => path.startsWith(begin))]!;
  }

  /** @throws TypeError for a value that is not one line of text */
  #lines(headers: Readonly<Record<string, string>>, path: string, without?: RegExp): string {
    const cased = casedAs(path);
    let lines = "";
    for (const name in headers) {
      if (without?.test(name) !== true) lines += `${cased(name)}: ${checkedValue(name, headers[name]!)}\r\n`;
    }
    return lines;
  }

  certificateNameOf(socket: Socket): string | undefined {
    return this.#options.certificateNameOf(socket);
  }

  streams(sink: ReplySink): () => void {
    return this.#options.streams(sink);
  }

  /** Called periodically. Node has timeouts for requests that do not become complete, so they are left to it. */
  check(): void {
    this.#checks++;
    const unused: RegularConnection[] = [];
    for (const connection of this.#connections) {
      if (connection.hasMoved) {
        connection.hasMoved = false;
        connection.checked = this.#checks;
      }
      const checks = this.#checks - connection.checked;
      if (connection.isBusy) continue;
      if (connection.isIdle) {
        if (checks > this.#options.idleChecks) unused.push(connection);
      } else if (checks > 1) connection.leave();
    }
    this.scheduler.forEach(
      "connection",
      "sweep",
      unused,
      ({ hasMoved, isIdle, socket }) => void (isIdle && !hasMoved && socket.destroySoon()),
    );
  }

  /** Ends idle connections. Others end with their next reply. */
  close(): void {
    this.isClosing = true;
    for (const { isIdle, socket } of this.#connections) if (isIdle) socket.destroySoon();
  }
}

/** @param fields alternating names and values */
function valueOf(fields: readonly string[], name: string): string | undefined {
  return fields.find((_, at) => at % 2 === 1 && fields[at - 1] === name);
}
