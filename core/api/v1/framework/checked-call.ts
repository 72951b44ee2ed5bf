/** The validated request that a v1 handler receives. */
import { errWaitCanceled } from "../../../errors.ts";
import type { ApiRequest } from "../../http/exchange.ts";
import type { Call } from "./operation.ts";

/** A class for the same reason as `RequestCredentials`. */
export class CheckedCall implements Call {
  readonly params: unknown;
  readonly query: unknown;
  readonly headers: unknown;
  readonly body: unknown;
  readonly request: Call["request"];
  readonly caller: Call["caller"];
  readonly permissionsKey: string;
  readonly member: Call["member"];
  readonly store: Call["store"];
  readonly once: Call["once"];
  readonly context: Call["context"];
  readonly services: Call["services"];
  /** Created lazily, because most requests do not wait. */
  #signal: AbortSignal | undefined;
  readonly #original: Call | undefined;

  /** @param original the call of which this is a changed copy. Both have the same signal */
  constructor(given: Omit<Call, "signal">, original?: Call) {
    this.#original = original;
    this.params = given.params;
    this.query = given.query;
    this.headers = given.headers;
    this.body = given.body;
    this.request = given.request;
    this.caller = given.caller;
    this.permissionsKey = given.permissionsKey;
    this.member = given.member;
    this.store = given.store;
    this.once = given.once;
    this.context = given.context;
    this.services = given.services;
  }

  get signal(): AbortSignal {
    return (this.#signal ??= this.#original?.signal ?? hangUp(this.request));
  }
}

function hangUp(request: ApiRequest): AbortSignal {
  const controller = new AbortController();
  request.onHangUp?.((why = errWaitCanceled()) => controller.abort(why));
  return controller.signal;
}
