/** The validated request that a v1 handler receives. */
import type { ResolvedCaller } from "../../../access/caller.ts";
import { errWaitCanceled, isReason } from "../../../errors.ts";
import type { Eventually } from "../../../flow/eventually.ts";
import type { MemberStore } from "../../../local-store/member-store.ts";
import { withUnknownOutcome } from "../../../recipes/retry.ts";
import type { ApiReply, ApiRequest } from "../../http/exchange.ts";
import { LongCall } from "./long-call.ts";
import type { Call, Operation } from "./operation.ts";
import type { V1Services } from "./services.ts";
import { wantsEvents } from "./waiting.ts";

/** The parts of a request that are validated before its body. */
export interface CallHead extends ResolvedCaller {
  readonly operation: Operation;
  readonly params: object;
  readonly query: object;
  readonly headers: object;
  readonly request: ApiRequest;
}

/** One object for all steps of a request. A class for the same reason as `RequestCredentials`. */
export class CheckedCall implements Call {
  readonly operation: Operation;
  readonly params: object;
  /** Deduplication may replace this and the next two before the handler runs. */
  query: object;
  headers: object;
  once: Call["once"];
  readonly body: unknown;
  readonly request: ApiRequest;
  readonly caller: Call["caller"];
  readonly author: Call["author"];
  readonly permissionsKey: string;
  readonly member: Call["member"];
  readonly store: MemberStore;
  readonly context: Call["context"];
  readonly services: V1Services;
  #hangUp: AbortSignal | undefined;
  #longCall: LongCall | undefined;

  constructor(head: CallHead, body: unknown, member: Call["member"], store: MemberStore, services: V1Services) {
    const { operation } = head;
    const { host } = services;
    this.operation = operation;
    this.params = head.params;
    this.query = head.query;
    this.headers = head.headers;
    this.body = body;
    this.request = head.request;
    this.caller = head.caller;
    this.author = head.author;
    this.permissionsKey = head.permissionsKey;
    this.member = member;
    this.store = store;
    this.context = { store: operation.group.wrapStore?.(store, host) ?? store, host, recorder: undefined, dedup: undefined };
    this.services = services;
  }

  get signal(): AbortSignal {
    return this.#longCall?.signal ?? this.hangUp;
  }

  /** Fires if the client disconnects before the reply begins. Created on first use, because that costs as much as a read. */
  get hangUp(): AbortSignal {
    if (this.#hangUp !== undefined) return this.#hangUp;
    const controller = new AbortController();
    this.request.onHangUp?.((why = errWaitCanceled()) => controller.abort(why));
    return (this.#hangUp = controller.signal);
  }

  /** Whether the client asks for a stream. What that acquires belongs to its connection, whatever its idempotency key. */
  get isStream(): boolean {
    return (this.query as { readonly hold?: string }).hold !== undefined || (this.operation.hasEvents && wantsEvents(this.request));
  }

  /** Runs the handler of the operation. */
  run(): Eventually<ApiReply> {
    const { handle, hasEvents } = this.operation;
    const waits = ((this.query as { readonly wait?: number }).wait ?? 0) > 0;
    if (!waits && !hasEvents) return handle(this);
    this.#longCall = new LongCall(this, waits && !(hasEvents && wantsEvents(this.request)));
    return this.#longCall.run(handle);
  }

  /** Marks the outcome of an error as unknown if an earlier step of the handler may have changed something. */
  withOutcome(error: unknown): unknown {
    // These say that the caller got nothing. Earlier writes were bookkeeping, such as joining and leaving a wait queue.
    const isRefusal = isReason(error, "held") || isReason(error, "limited");
    return this.operation.method !== "GET" && this.store.mayHaveChanged && !isRefusal ? withUnknownOutcome(error) : error;
  }
}
