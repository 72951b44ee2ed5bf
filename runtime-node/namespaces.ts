/** Builds the APIs of a namespace on its first request, and limits their number. Only used with `--namespaces`. */
import {
  DEFAULT_NAMESPACE,
  NAMESPACE_HEADER,
  type NamespaceRules,
  type NotChosen,
  chooseNamespace,
} from "../core/api/http/choose-namespace.ts";
import type { HttpStore } from "../core/api/http/pipeline.ts";
import type { GrpcStore } from "../adapters/grpc/grpc-server.ts";
import type { ApiReply } from "../core/api/http/exchange.ts";
import { faultProblem } from "../core/api/http/problem.ts";
import type { StoreCounters } from "../core/api/v2/store-counters.ts";
import { type ErrorCode, QuorateError } from "../core/errors.ts";
import type { ErrorReason } from "../core/error-reasons.ts";
import type { Replica } from "../core/replica/replica.ts";

/** The APIs of one namespace. */
export interface ServedNamespace {
  readonly served: HttpStore;
  readonly grpc: GrpcStore;
  readonly v2Counters: StoreCounters;
  readonly stop: () => void;
}

/** Why a request is not served. */
interface Refusal {
  readonly status: NotChosen["status"] | 429;
  readonly reason: ErrorReason;
  readonly why: string;
}

const GRPC_CODES: Readonly<Record<Refusal["status"], ErrorCode>> = { 400: "invalidArgument", 404: "notFound", 429: "resourceExhausted" };

/** A running namespace. */
export interface OpenNamespace {
  /** Runs the leader's background jobs that are due. */
  readonly tick: () => void;
  /** Assembles its APIs, which take most of its memory. */
  readonly serve: () => ServedNamespace;
  /** Whether it has only refused requests so far. */
  readonly isUnused: () => boolean;
  /** Called when it is dropped. */
  readonly retire: () => void;
}

/** Limit for nonexistent namespaces that had only unauthorised requests. The oldest is evicted first. */
const UNUSED_MAX = 16;

export interface ServedNamespacesOptions extends Omit<NamespaceRules, "namesSetting"> {
  readonly replica: Pick<Replica, "namespaces" | "forgetNamespace">;
  readonly open: (name: string) => OpenNamespace;
  /** Requests create no new namespace once this many are served. */
  readonly max: number;
}

export class ServedNamespaces {
  readonly #options: ServedNamespacesOptions;
  readonly #opened = new Map<string, OpenNamespace>();
  readonly #served = new Map<string, ServedNamespace>();
  readonly rules: NamespaceRules;

  constructor(options: ServedNamespacesOptions) {
    this.#options = options;
    this.rules = { names: options.names, hostSuffix: options.hostSuffix, namesSetting: "--namespaces" };
  }

  /** See `PipelineOptions.namespaces`. */
  storeOf(name: string): HttpStore | ApiReply {
    const found = this.#serve(name);
    return "why" in found ? faultProblem(found.status, found.reason, found.why) : found.served;
  }

  /** Selects the namespace of a gRPC call by its metadata or host name. @returns undefined for the default store */
  ofCall(head: { get(name: string): string | undefined; readonly authority: string }): GrpcStore | QuorateError | undefined {
    const chosen = chooseNamespace(
      "",
      { header: head.get(NAMESPACE_HEADER) ?? null, host: head.get("host") ?? head.authority },
      this.rules,
    );
    if ("why" in chosen) return new QuorateError(GRPC_CODES[chosen.status], "badField", chosen.why);
    if (chosen.name === DEFAULT_NAMESPACE) return undefined;
    const found = this.#serve(chosen.name);
    return "why" in found ? new QuorateError(GRPC_CODES[found.status], found.reason, found.why) : found.grpc;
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

  /** Any client can name a namespace, but with authentication only administrators create one. Other clients must not exhaust the limit. */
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

  /** Runs the background jobs of all namespaces, even those without requests. Call it several times a second. */
  tick(): void {
    for (const { name } of this.#options.replica.namespaces()) this.#open(name).tick();
  }

  /** The namespaces whose APIs have been built. */
  served(): Iterable<ServedNamespace> {
    return this.#served.values();
  }

  stop(): void {
    for (const served of this.#served.values()) served.stop();
  }
}
