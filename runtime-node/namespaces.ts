/**
 * The namespaces of a member, over HTTP: finds the one that a request is for, and assembles its APIs when they are needed first. Without
 * `--namespaces` there is none of this.
 */
import type { IncomingMessage } from "node:http";
import {
  type Chosen,
  DEFAULT_NAMESPACE,
  NAMESPACE_HEADER,
  type NamespaceRules,
  type NotChosen,
  chooseNamespace,
} from "../core/api/http/choose-namespace.ts";
import type { App } from "../core/api/app/create-app.ts";
import type { GrpcStore } from "../adapters/grpc/grpc-server.ts";
import type { ApiReply } from "../core/api/http/exchange.ts";
import { atPath, pathAndQuery, withBase } from "../core/api/http/exchange-fetch.ts";
import type { V1Sockets } from "../core/api/v1/routes.ts";
import { faultProblem } from "../core/api/v1/framework/problem.ts";
import { type ErrorCode, QuorateError } from "../core/errors.ts";
import type { ErrorReason } from "../core/error-reasons.ts";
import type { Replica } from "../core/replica/replica.ts";
import type { FetchFallback } from "./http/fetch-fallback.ts";
import { headerOf } from "./http/http-exchange.ts";
import { setBase } from "./http/request-base.ts";

/** What answers the requests for one namespace. */
export interface ServedNamespace {
  readonly served: App;
  readonly sockets: Pick<V1Sockets, "isAt" | "open">;
  /** Answers requests that no route in the table matches. */
  readonly fallback: FetchFallback;
  readonly grpc: GrpcStore;
  readonly stop: () => void;
}

/** Why a request is not served. */
interface Refusal {
  readonly status: NotChosen["status"] | 429;
  readonly reason: ErrorReason;
  readonly why: string;
}

const GRPC_CODES: Readonly<Record<Refusal["status"], ErrorCode>> = { 400: "invalidArgument", 404: "notFound", 429: "resourceExhausted" };

/** A namespace at work. */
export interface OpenNamespace {
  /** Does the background work of the leader that is due. */
  readonly tick: () => void;
  /** Assembles its APIs, which take most of its memory. */
  readonly serve: () => ServedNamespace;
  /** Whether it has only refused requests so far. */
  readonly isUnused: () => boolean;
  /** Called when it is dropped. */
  readonly retire: () => void;
}

/** Number of namespaces that do not exist, and that nobody with access has asked for. Further ones replace the oldest. */
const UNUSED_MAX = 16;

/** Returns a header of a request by its name in lower case. */
type Header = (name: string) => string | undefined;

/** For HTTP/2, which has the host in a field of its own. */
const headerIn =
  (head: { get(name: string): string | undefined; readonly authority: string }): Header =>
  (name) =>
    head.get(name) ?? (name === "host" ? head.authority : undefined);

export interface ServedNamespacesOptions extends Omit<NamespaceRules, "namesSetting"> {
  readonly replica: Pick<Replica, "namespaces" | "forgetNamespace">;
  readonly open: (name: string) => OpenNamespace;
  /** Number of served namespaces from which on requests create no further one. */
  readonly max: number;
}

export class ServedNamespaces {
  readonly #options: ServedNamespacesOptions;
  readonly #opened = new Map<string, OpenNamespace>();
  readonly #served = new Map<string, ServedNamespace>();
  /** Requests that were seen already. Their path has changed. */
  readonly #found = new WeakMap<IncomingMessage, ServedNamespace | ApiReply>();

  constructor(options: ServedNamespacesOptions) {
    this.#options = options;
  }

  /**
   * Finds what serves a request, and takes the namespace out of its path.
   * @returns the refusal if there is none; undefined for the default store
   */
  of(request: IncomingMessage): ServedNamespace | ApiReply | undefined {
    const known = this.#found.get(request);
    if (known !== undefined) return known;
    const url = request.url!;
    const chosen = this.#choose(url, (name) => headerOf(request, name));
    if ("why" in chosen) return problemOf(chosen);
    const mark = url.indexOf("?");
    request.url = mark < 0 ? chosen.path : chosen.path + url.slice(mark);
    if (chosen.base !== "") setBase(request, chosen.base);
    if (chosen.name === DEFAULT_NAMESPACE) return undefined;
    const served = this.#serve(chosen.name);
    const found = "why" in served ? problemOf(served) : served;
    this.#found.set(request, found);
    return found;
  }

  /** The same for a gRPC call, whose path names the method: its metadata or the host name selects the namespace. */
  ofCall(head: Parameters<typeof headerIn>[0]): GrpcStore | QuorateError | undefined {
    const chosen = this.#choose("", headerIn(head));
    if (!("why" in chosen) && chosen.name === DEFAULT_NAMESPACE) return undefined;
    const served = "why" in chosen ? chosen : this.#serve(chosen.name);
    return "why" in served ? new QuorateError(GRPC_CODES[served.status], served.reason, served.why) : served.grpc;
  }

  /** The same for other requests over HTTP/2. `served` is left out for the default store. */
  at(path: string, header: Header): (Pick<Chosen, "path" | "base"> & { readonly served?: App }) | ApiReply {
    const chosen = this.#choose(path, header);
    if ("why" in chosen) return problemOf(chosen);
    if (chosen.name === DEFAULT_NAMESPACE) return chosen;
    const within = this.#serve(chosen.name);
    return "why" in within ? problemOf(within) : { ...chosen, served: within.served };
  }

  /** The same for the Fetch API. @param answer calls an app, by default that of the default store */
  async fetch(request: Request, answer: (request: Request, served?: App) => Response | Promise<Response>): Promise<Response> {
    const { path } = pathAndQuery(request.url);
    // A request that was created in this process has its host only in the URL.
    const chosen = this.#choose(path, (name) => request.headers.get(name) ?? (name === "host" ? new URL(request.url).host : undefined));
    if ("why" in chosen) return refusal(chosen);
    const inner = chosen.path === path ? request : atPath(request, chosen.path);
    if (chosen.name === DEFAULT_NAMESPACE) return withBase(await answer(inner), chosen.base);
    const within = this.#serve(chosen.name);
    return "why" in within ? refusal(within) : withBase(await answer(inner, within.served), chosen.base);
  }

  /** Whether a request is not for the default store, or not for its own path there. */
  isElsewhere(target: string, header: Header): boolean {
    const chosen = this.#choose(target, header);
    return "why" in chosen || chosen.name !== DEFAULT_NAMESPACE || target.startsWith("/ns/");
  }

  #choose(target: string, header: Header): Chosen | Refusal {
    const from = { header: header(NAMESPACE_HEADER) ?? null, host: header("host") ?? "" };
    const chosen = chooseNamespace(target.split("?", 1)[0]!, from, { ...this.#options, namesSetting: "--namespaces" });
    return "why" in chosen ? { reason: "badField", ...chosen } : chosen;
  }

  #serve(name: string): ServedNamespace | Refusal {
    let served = this.#served.get(name);
    if (served !== undefined) return served;
    const { max, replica } = this.#options;
    const existing = new Set(replica.namespaces().map((one) => one.name));
    if (!existing.has(name)) this.#dropUnused(existing);
    if (this.#served.size >= max && !existing.has(name)) {
      const why = `this member serves ${max} namespaces already, as many as fit: name those that you need in --namespaces, and restart it`;
      return { status: 429, reason: "tooManyRequests", why };
    }
    served = this.#open(name).serve();
    this.#served.set(name, served);
    return served;
  }

  /** With authentication, anybody can ask for any name, but only administrators create namespaces. The others must not use up their number. */
  #dropUnused(existing: ReadonlySet<string>): void {
    const unused = [...this.#served.keys()].filter((name) => !existing.has(name) && this.#open(name).isUnused());
    for (const name of unused.slice(0, Math.max(0, unused.length + 1 - UNUSED_MAX))) {
      this.#served.get(name)!.stop();
      this.#open(name).retire();
      this.#served.delete(name);
      this.#opened.delete(name);
      this.#options.replica.forgetNamespace(name);
    }
  }

  #open(name: string): OpenNamespace {
    let opened = this.#opened.get(name);
    if (opened === undefined) this.#opened.set(name, (opened = this.#options.open(name)));
    return opened;
  }

  /** Call this several times a second: does the background work of all namespaces, also of those that no request has asked for. */
  tick(): void {
    for (const { name } of this.#options.replica.namespaces()) this.#open(name).tick();
  }

  stop(): void {
    for (const served of this.#served.values()) served.stop();
  }
}

function problemOf({ status, reason, why }: Refusal): ApiReply {
  return faultProblem(status, reason, why);
}

function refusal(refused: Refusal): Response {
  const { status, headers, body } = problemOf(refused);
  return new Response(body as string, { status, headers });
}
