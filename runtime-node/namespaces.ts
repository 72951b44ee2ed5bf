/** Builds the APIs of a namespace on its first request, and ends them when it is deleted. */
import { NAMESPACE_HEADER, type NamespaceRules, chooseNamespace, namespacesOffMessage } from "../core/api/http/choose-namespace.ts";
import { DEFAULT_NAMESPACE } from "../core/store/default-namespace.ts";
import type { OpenRequests } from "../core/api/http/open-requests.ts";
import type { HttpStore } from "../core/api/http/pipeline.ts";
import type { GrpcNamespace } from "../adapters/grpc/grpc-server.ts";
import type { StoreCounters } from "../core/api/v2/store-counters.ts";
import { QuorateError } from "../core/errors.ts";
import type { Replica } from "../core/replica/replica.ts";
import { errNamespaceGone } from "../core/store/namespace-registry.ts";

/** The APIs of one namespace. */
export interface ServedNamespace {
  readonly served: HttpStore;
  readonly grpc: GrpcNamespace;
  readonly open: Pick<OpenRequests, "isIdle" | "end">;
  readonly v2Counters: StoreCounters;
  readonly stop: () => void;
}

/** A running namespace. */
export interface OpenNamespace {
  /** Begins the work of its runners that is due. */
  readonly tick: () => void;
  /** Assembles its APIs, which take most of its memory. */
  readonly serve: () => ServedNamespace;
  /** Stops its runners. */
  readonly retire: () => void;
}

/** Number of namespaces that do not exist, but can be read and watched even when the member has reached its limit. */
const ABSENT_MIN = 16;
/** A namespace that does not exist is unloaded after one to two of these intervals without a request. */
const SWEEP_MS = 30_000;

export interface ServedNamespacesOptions {
  readonly replica: Pick<
    Replica,
    "namespaces" | "keyspaces" | "existingNamespace" | "forgetNamespace" | "onNamespaceDropped" | "namespacesMax"
  >;
  readonly rules: NamespaceRules;
  readonly open: (name: string) => OpenNamespace;
  readonly monotonicMs: () => number;
}

/** Replaces `ServedNamespaces.ofCall` on a member without `--namespaces`. @returns undefined for the default store */
export function refuseNamespaceCall(head: { get(name: string): string | undefined }): QuorateError | undefined {
  if ((head.get(NAMESPACE_HEADER) || DEFAULT_NAMESPACE) === DEFAULT_NAMESPACE) return undefined;
  return new QuorateError("notFound", "badField", namespacesOffMessage("--namespaces"));
}

export class ServedNamespaces {
  readonly #options: ServedNamespacesOptions;
  readonly #opened = new Map<string, OpenNamespace>();
  readonly #served = new Map<string, ServedNamespace>();
  /** Names that were requested since the last sweep. */
  readonly #requested = new Set<string>();
  #sweptAtMs: number;
  readonly rules: NamespaceRules;

  constructor(options: ServedNamespacesOptions) {
    this.#options = options;
    this.rules = options.rules;
    this.#sweptAtMs = options.monotonicMs();
    options.replica.onNamespaceDropped((name) => this.#close(name));
  }

  /** See `PipelineOptions.namespaces`. */
  storeOf(name: string): HttpStore {
    return this.#serve(name).served;
  }

  /** Selects the namespace of a gRPC call by its metadata or host name. @returns undefined for the default store */
  ofCall(head: { get(name: string): string | undefined; readonly authority: string }): GrpcNamespace | QuorateError | undefined {
    const chosen = chooseNamespace(
      "",
      { header: head.get(NAMESPACE_HEADER) ?? null, host: head.get("host") ?? head.authority },
      this.rules,
    );
    if ("why" in chosen) return new QuorateError(chosen.status === 404 ? "notFound" : "invalidArgument", "badField", chosen.why);
    return chosen.name === DEFAULT_NAMESPACE ? undefined : this.#serve(chosen.name).grpc;
  }

  #serve(name: string): ServedNamespace {
    let served = this.#served.get(name);
    if (served === undefined) {
      this.#makeRoom();
      this.#served.set(name, (served = this.#open(name).serve()));
    }
    this.#requested.add(name);
    return served;
  }

  /** Any client can name a namespace, so those that do not exist get only the memory that the others leave. Idle ones go first. */
  #makeRoom(): void {
    const { replica } = this.#options;
    if (this.#served.size < replica.namespacesMax + ABSENT_MIN) return;
    const absent = [...this.#served].filter(([name]) => replica.existingNamespace(name) === undefined);
    if (absent.length >= ABSENT_MIN) replica.forgetNamespace((absent.find(([, { open }]) => open.isIdle) ?? absent[0]!)[0]);
  }

  /** Also unloads what the leader has loaded for the requests of other members. */
  #sweep(): void {
    const { replica } = this.#options;
    for (const { name, exists } of replica.keyspaces()) {
      if (!exists && !this.#requested.has(name) && this.#served.get(name)?.open.isIdle !== false) replica.forgetNamespace(name);
    }
    this.#requested.clear();
  }

  #open(name: string): OpenNamespace {
    let opened = this.#opened.get(name);
    if (opened === undefined) this.#opened.set(name, (opened = this.#options.open(name)));
    return opened;
  }

  /** The next request gets new APIs, and with them an authenticator that knows no token or password of this namespace. */
  #close(name: string): void {
    const [opened, served] = [this.#opened.get(name), this.#served.get(name)];
    this.#opened.delete(name);
    this.#served.delete(name);
    this.#requested.delete(name);
    // Not while the entry is being applied, because a stream that ends may propose a command.
    queueMicrotask(() => {
      served?.open.end(errNamespaceGone(name));
      served?.stop();
      opened?.retire();
    });
  }

  /** Drives the runners of all namespaces, even those without requests. Call it several times a second. */
  tick(): void {
    const { replica, monotonicMs } = this.#options;
    for (const { name } of replica.namespaces()) this.#open(name).tick();
    if (monotonicMs() - this.#sweptAtMs < SWEEP_MS) return;
    this.#sweptAtMs = monotonicMs();
    this.#sweep();
  }

  /** Opens the namespaces that were created since the last tick. */
  openAll(): void {
    for (const { name } of this.#options.replica.namespaces()) this.#open(name);
  }

  /** The namespaces whose APIs have been built. */
  served(): Iterable<ServedNamespace> {
    return this.#served.values();
  }

  stop(): void {
    for (const served of this.#served.values()) served.stop();
  }
}
