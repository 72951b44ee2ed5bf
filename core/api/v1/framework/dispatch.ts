/** The path of every v1 request: finds its operation, authenticates the caller, validates the fields, runs the handler, and completes the reply. */
import type { ResolvedCaller } from "../../../access/caller.ts";
import { EMPTY } from "../../../bytes/bytes.ts";
import { errBadField, errBehind, errInternal, errMethodNotAllowed, errNoLeader, errNothingThere, isQuorateError } from "../../../errors.ts";
import { type Eventually, andThen } from "../../../flow/eventually.ts";
import { MemberStore, type MemberStoreOptions } from "../../../local-store/member-store.ts";
import { scheduleSteps } from "../../../local-store/scheduled-steps.ts";
import { callerNameOf } from "../../../local-store/service-callers.ts";
import type { Member } from "../../../replica/member.ts";
import { NAMESPACE_HEADER } from "../../http/choose-namespace.ts";
import type { ApiReply, ApiRequest } from "../../http/exchange.ts";
import { problemReply, withCredentialsDetail } from "../../http/problem.ts";
import { Router } from "../../http/router.ts";
import { withReadConsistency } from "../../local-reads.ts";
import { Deduplicator } from "../idempotency/deduplicator.ts";
import { idempotencyKeyOf } from "../idempotency/idempotency-key.ts";
import { RepeatAwareMember } from "../idempotency/repeat-aware-member.ts";
import { ForwardedRequest, forwardToLeader, inOnePiece, isForLeader } from "./at-leader.ts";
import { resolveCaller } from "./callers.ts";
import { type CallHead, CheckedCall } from "./checked-call.ts";
import { GUARD, GuardedStore } from "./guarded-store.ts";
import { isDense } from "./json-body.ts";
import { type LeaderMessage, type LeaderReply, isPermitRequest } from "./leader-messages.ts";
import { alwaysNeedsLeader, passesOnRenewal, withoutWaiting } from "./leaderless.ts";
import { errBodyTooLarge } from "./long-txns.ts";
import { withMissingGrant } from "./missing-grant.ts";
import { type OperationGroup, RECIPE_OPS_MAX } from "./operation-group.ts";
import type { LazyOperation, Operation } from "./operation.ts";
import { CALLS, FAILOVER, REPEATS, REVISION, timeHeaders } from "./reply.ts";
import { RequestFields } from "./request-fields.ts";
import type { V1Services } from "./services.ts";
import { lastEventId } from "./waiting.ts";

/** The same URL serves every caller and namespace. nginx also caches the responses to requests with credentials, unless they say this. */
const VARY = `authorization, ${NAMESPACE_HEADER}`;
const MIN_REVISION = "quorate-min-revision";
const METHODS = ["GET", "PUT", "POST", "PATCH", "DELETE", "HEAD"];

/** Serves the v1 API of one store. */
export class Dispatcher {
  readonly #services: V1Services;
  readonly #deduplicator: Deduplicator;
  /** Created on first use, so that a request does not copy the services. */
  readonly #storeOptions = new Map<OperationGroup, MemberStoreOptions>();
  readonly #router: Router<() => RequestFields>;

  constructor(services: V1Services, router: Router<() => RequestFields>) {
    this.#router = router;
    this.#services = services;
    this.#deduplicator = new Deduplicator(services);
    const { forwarding } = services.member;
    if (forwarding === undefined) return;
    // Only members of the cluster can send these, and they have built them with `sendToLeader`.
    forwarding.handler = (content, signal) => this.#answerFollower(content as LeaderMessage, signal);
  }

  #answerFollower(message: LeaderMessage, signal: AbortSignal): Promise<LeaderReply<LeaderMessage> | undefined> {
    if (isPermitRequest(message)) return this.#services.leaderPermits.answer(message);
    return this.#handleForwarded(new ForwardedRequest(message, signal));
  }

  /**
   * Handles a request, at once if it has nothing to wait for. Never throws: errors become replies.
   * @param forwarded the caller, if another member has authenticated it
   */
  handle(request: ApiRequest, forwarded?: ResolvedCaller): Eventually<ApiReply> {
    let call: CheckedCall | undefined;
    const complete = (reply: ApiReply): ApiReply => this.#complete(reply, request, call?.operation.hasEvents);
    const fail = (error: unknown): ApiReply => this.#complete(this.#problemReply(error, request, call), request);
    try {
      const reply = this.#validate(request, forwarded, (checked) => this.#run((call = checked)));
      return reply instanceof Promise ? reply.then(complete, fail) : complete(reply);
    } catch (error) {
      return fail(error);
    }
  }

  /** @returns undefined to decline the request */
  async #handleForwarded(request: ForwardedRequest): Promise<ApiReply | undefined> {
    const caller = this.#services.authenticator.resolveForwarded(request.caller, request);
    if (caller === undefined) return undefined;
    const reply = await this.handle(request, caller);
    return request.isAccepted ? await inOnePiece(reply) : undefined;
  }

  /** See `Route`. */
  pathOf(request: Pick<ApiRequest, "method" | "path">): string | undefined {
    return this.#find(request)?.operation.path;
  }

  /** See `Route`. An operation applies the headers that it declares, and `#storeFor` guards the others. An unknown path gets its 404. */
  appliesCondition(header: string, request: Pick<ApiRequest, "method" | "path">): boolean {
    const operation = this.#find(request)?.operation;
    return operation === undefined || header === GUARD || header in (operation.headers?.shape ?? {});
  }

  #find({ method, path }: Pick<ApiRequest, "method" | "path">): RequestFields | undefined {
    return this.#router.find(method === "HEAD" ? "GET" : method, path)?.();
  }

  /** Responds with 405 if the path exists for other methods, and with 404 otherwise. */
  #unmatched({ method, path }: ApiRequest): ApiReply {
    const allow = METHODS.filter((other) => this.#find({ method: other, path }) !== undefined).join(", ");
    return allow === "" ? problemReply(errNothingThere(path)) : problemReply(errMethodNotAllowed(method, allow), { allow });
  }

  /** Authenticates and validates a request, and passes it to `run`. A dense body counts against a memory limit until that has ended. */
  #validate(request: ApiRequest, forwarded: ResolvedCaller | undefined, run: (call: CheckedCall) => Eventually<ApiReply>) {
    const fields = this.#find(request);
    if (fields === undefined) return this.#unmatched(request);
    const { maxRequestBytes, memoryLimits, scheduler, after } = this.#services;
    if (request.body.length > maxRequestBytes && fields.operation.inSteps === undefined) throw errBodyTooLarge(maxRequestBytes);
    const isLong = fields.isLong(request, maxRequestBytes);
    if (isLong) request.keepOrder?.();
    return andThen(forwarded ?? resolveCaller(this.#services, request), (resolved) => {
      const head = this.#headOf(fields, request, resolved);
      if (!isLong) return run(this.#callOf(head, fields.body(request)));
      const read = (): Promise<unknown> => scheduleSteps(scheduler, Infinity, fields.longBody(request, maxRequestBytes), true);
      const use = async (body: unknown): Promise<ApiReply> => run(this.#callOf(head, body));
      if (memoryLimits === undefined) return read().then(use);
      return scheduleSteps(scheduler, 1, isDense(request.body), true).then((isSo) =>
        isSo ? memoryLimits.handleDense(read, use, after) : read().then(use),
      );
    });
  }

  #headOf(fields: RequestFields, request: ApiRequest, { caller, author, permissionsKey, member: allowed }: ResolvedCaller): CallHead {
    const { operation } = fields;
    const params = fields.params(request);
    const query = fields.query(request);
    const headers = fields.headers(request);
    // Only the read barrier can tell whether a member that is behind its reader lags, or has lost its data.
    const readsLocally = fields.readsLocally && positionOf(request, query) <= this.#services.member.store.revision;
    const usable = this.#services.member.isLeaderless === true ? withoutWaiting(allowed) : allowed;
    const member = readsLocally ? withReadConsistency(usable, request) : usable;
    return { operation, params, query, headers, request, member, caller, author, permissionsKey };
  }

  #callOf(head: CallHead, body: unknown): CheckedCall {
    const { operation, request, caller, member } = head;
    const isCommand = operation.repeat === "command" || operation.repeat === "decision";
    const writer =
      operation.method === "GET" ? member : new RepeatAwareMember(member, this.#services.member, operation.repeat !== "command");
    const store = this.#storeFor(operation, request, writer);
    store.nameCaller = () => callerNameOf(caller, request);
    return new CheckedCall(head, body, isCommand ? writer : member, store, this.#services);
  }

  #run(call: CheckedCall): Eventually<ApiReply> {
    const { operation, request } = call;
    const { member } = this.#services;
    if (member.isLeaderless === true && alwaysNeedsLeader(operation, request) && !passesOnRenewal(operation, member)) throw errNoLeader();
    const behind = this.#catchUp(request);
    return behind === undefined ? this.#runWhereDue(call) : behind.then(() => this.#runWhereDue(call));
  }

  #runWhereDue(call: CheckedCall): Eventually<ApiReply> {
    const key = idempotencyKeyOf(call.request);
    if (call.request instanceof ForwardedRequest) call.request.isAccepted = true;
    if (!isForLeader(call)) return this.#deduplicator.handle(call, key);
    return forwardToLeader(call).then((reply) => reply ?? this.#deduplicator.handle(call, key));
  }

  /** @param call undefined if the request has not passed validation */
  #problemReply(error: unknown, request: ApiRequest, call: CheckedCall | undefined): ApiReply {
    call?.member.audit?.refused(error);
    const explained = call === undefined ? error : withMissingGrant(call.withOutcome(error), call, call.operation);
    const known = isQuorateError(explained) ? explained : undefined;
    if (known === undefined) this.#services.onInternalError(error, request.source);
    return problemReply(withCredentialsDetail(known ?? errInternal(), request));
  }

  /** Adds the headers that every reply has. For a forwarded request, the follower does that. */
  #complete(reply: ApiReply, request: ApiRequest, variesByAccept = false): ApiReply {
    if (request instanceof ForwardedRequest) return reply;
    const { member, host, isDurable } = this.#services;
    const headers = timeHeaders(host);
    headers[REVISION] = String(member.store.revision);
    headers["cache-control"] = "no-store";
    for (const name in reply.headers) headers[name] = reply.headers[name]!;
    if (variesByAccept) headers["vary"] = "accept";
    if (member.hasPeers) headers[FAILOVER] = "true";
    else if (isDurable === true) headers[REPEATS] = "true";
    if (request.serveSubrequest !== undefined) headers[CALLS] = "true";
    if (headers["cache-control"] !== "no-store") headers["vary"] = "vary" in headers ? `${headers["vary"]}, ${VARY}` : VARY;
    if (request.method !== "HEAD" || typeof reply.body !== "string") return { ...reply, headers };
    if (reply.status !== 204 && reply.status !== 304) headers["content-length"] = String(reply.body.length);
    return { ...reply, headers, body: EMPTY };
  }

  /**
   * The store for an operation, guarded if the request has a `Quorate-Guard` that the operation does not handle itself.
   * @throws QuorateError badField
   */
  #storeFor({ method, path, group, headers: declared }: Operation, request: ApiRequest, member: Member): MemberStore {
    const guard = method === "GET" ? undefined : request.header(GUARD);
    const isReader = method === "GET" || path === "/v3/discovery:endpoints"; // Envoy reads with POST
    const options = this.#storeOptionsFor(group);
    if (guard === undefined || (declared !== undefined && GUARD in declared.shape)) return new MemberStore(member, options, isReader);
    if (group.refusesGuard) throw errBadField(GUARD, `${GUARD}: is not supported for leases and tokens`);
    return new GuardedStore(member, options, guard);
  }

  #storeOptionsFor(group: OperationGroup): MemberStoreOptions {
    const known = this.#storeOptions.get(group);
    if (known !== undefined) return known;
    const { txnOpsMax = RECIPE_OPS_MAX, writesAsRecipe } = group;
    const { maxTxnOps } = this.#services;
    const options = {
      ...this.#services,
      maxTxnOps: txnOpsMax === "client" ? maxTxnOps : Math.max(maxTxnOps, txnOpsMax),
      ...(writesAsRecipe && { txnAttributes: { isFromRecipe: true } }),
    };
    this.#storeOptions.set(group, options);
    return options;
  }

  /**
   * Ensures that a client that reads from several members never sees an older state: a member that is behind catches up, or refuses the
   * request.
   * @returns undefined if there is nothing to wait for
   */
  #catchUp(request: ApiRequest): Promise<void> | undefined {
    const text = request.header(MIN_REVISION);
    if (text === undefined) return undefined;
    if (!/^\d{1,16}$/.test(text)) throw errBadField(MIN_REVISION, `${MIN_REVISION}: must be a revision, which is a whole number`);
    const { member } = this.#services;
    const minRevision = Number(text);
    if (member.store.revision >= minRevision) return undefined;
    if (member.isLeaderless === true) throw errNoLeader();
    return Promise.resolve(member.readBarrier()).then(() => {
      if (member.store.revision < minRevision) throw errBehind({ revision: member.store.revision, minRevision });
    });
  }
}

/** The revision after which a reader continues; 0 if it names none. */
function positionOf(request: ApiRequest, { after }: { readonly after?: unknown }): number {
  return lastEventId(request) ?? (typeof after === "number" ? after : 0);
}

/** Builds a router for operations. It holds no state of a store, so all stores can share it. */
export function routerOf(operations: readonly LazyOperation[]): Router<() => RequestFields> {
  const router = new Router<() => RequestFields>();
  for (const { method, path, build } of operations) {
    let fields: RequestFields | undefined;
    router.add(method, path, () => (fields ??= new RequestFields(build())));
  }
  return router;
}
