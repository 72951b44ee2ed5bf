/** Finds the operation for a request, authenticates the caller, checks each field, and turns errors into replies. */
import type * as z from "zod";
import { EMPTY } from "../../../bytes/bytes.ts";
import { utf8Decode } from "../../../bytes/utf8.ts";
import { errBadField, errBehind, errInternal, errMethodNotAllowed, errNoLeader, errNothingThere, isQuorateError } from "../../../errors.ts";
import type { Member } from "../../../replica/member.ts";
import type { ResolvedCaller } from "../../../access/caller.ts";
import type { ApiReply, ApiRequest } from "../../http/exchange.ts";
import { NAMESPACE_HEADER } from "../../http/choose-namespace.ts";
import { Router } from "../../http/router.ts";
import { SERIALIZABLE, withReadConsistency } from "../../local-reads.ts";
import { resolveCaller } from "./callers.ts";
import { CheckedCall } from "./checked-call.ts";
import type { Steps } from "../../../flow/steps.ts";
import { FIELD_MESSAGES, badField } from "./field-messages.ts";
import { isDense, parseJson, parseJsonInSteps } from "./json-body.ts";
import { alwaysNeedsLeader, isLeaderless, passesOnRenewal, withoutWaiting } from "./leaderless.ts";
import { limitLists } from "./long-lists.ts";
import { checkTxnsSize, errBodyTooLarge, limitFields } from "./long-txns.ts";
import { withMissingGrant } from "./missing-grant.ts";
import { decodeBytes } from "./percent.ts";
import { GUARD, GuardedStore } from "./guarded-store.ts";
import { callerNameOf } from "../../../local-store/service-callers.ts";
import { MemberStore, type MemberStoreOptions } from "../../../local-store/member-store.ts";
import { hasSerializable } from "./openapi.ts";
import { BYTES, type LazyOperation, type Operation } from "./operation.ts";
import { type OperationGroup, RECIPE_OPS_MAX } from "./operation-group.ts";
import { problemReply, withCredentialsDetail } from "../../http/problem.ts";
import { Deduplicator } from "../idempotency/deduplicator.ts";
import { idempotencyKeyOf } from "../idempotency/idempotency-key.ts";
import { RepeatAwareMember } from "../idempotency/repeat-aware-member.ts";
import { lastEventId, wantsEvents } from "./waiting.ts";
import { CALLS, FAILOVER, REPEATS, REVISION, timeHeaders } from "./reply.ts";
import type { V1Services } from "./services.ts";
import { scheduleSteps } from "../../../local-store/scheduled-steps.ts";
import { ForwardedRequest, forwardToLeader, inOnePiece, isForLeader } from "./at-leader.ts";
import { type LeaderMessage, type LeaderReply, isPermitRequest } from "./leader-messages.ts";

/** The same URL serves every caller and namespace. nginx also caches the responses to requests with credentials, unless they say this. */
const VARY = `authorization, ${NAMESPACE_HEADER}`;

/** An operation, with everything that is the same for all its requests. */
export interface Entry {
  readonly operation: Operation;
  /** Path parameters, each with its range of segments. One that matches the rest of the path has no end. */
  readonly params: readonly { readonly name: string; readonly start: number; readonly end: number | undefined }[];
  /** Fields of the path and the query that contain arbitrary bytes: see `bytesParam`. */
  readonly bytes: ReadonlySet<string>;
  readonly hasEvents: boolean;
  /** Whether `?serializable` is handled here, for reads that do not have this parameter themselves. */
  readonly readsLocally: boolean;
}

/** The parts of a request that are validated before its body. */
interface Head extends ResolvedCaller {
  readonly params: object;
  readonly query: object;
  readonly headers: object;
  readonly request: ApiRequest;
}

export class Dispatcher {
  readonly #services: V1Services;
  readonly #deduplicator: Deduplicator;
  /** Created on first use, so that a request does not copy the services. */
  readonly #storeOptions = new Map<OperationGroup, MemberStoreOptions>();
  readonly #router: Router<() => Entry>;

  constructor(services: V1Services, router: Router<() => Entry>) {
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

  /** Handles a request. Never throws: errors become replies. */
  async handle(request: ApiRequest): Promise<ApiReply> {
    let reply: ApiReply;
    try {
      reply = await this.#respond(request);
    } catch (error) {
      reply = this.#problemReply(error, request);
    }
    const { member, host, isDurable } = this.#services;
    const headers: Record<string, string> = {
      [REVISION]: String(member.store.revision),
      ...timeHeaders(host),
      "cache-control": "no-store",
      ...reply.headers,
    };
    if (member.members().length > 1) headers[FAILOVER] = "true";
    else if (isDurable === true) headers[REPEATS] = "true";
    if (request.serveSubrequest !== undefined) headers[CALLS] = "true";
    if (headers["cache-control"] !== "no-store") headers["vary"] = "vary" in headers ? `${headers["vary"]}, ${VARY}` : VARY;
    if (request.method !== "HEAD" || typeof reply.body !== "string") return { ...reply, headers };
    const length = reply.status === 204 || reply.status === 304 ? {} : { "content-length": String(reply.body.length) };
    return { ...reply, headers: { ...headers, ...length }, body: EMPTY };
  }

  /** The follower adds the headers that every reply has. @returns undefined to decline the request */
  async #handleForwarded(request: ForwardedRequest): Promise<ApiReply | undefined> {
    const caller = this.#services.authenticator.resolveForwarded(request.caller, request);
    if (caller === undefined) return undefined;
    const reply = await this.#respond(request, caller).catch((error: unknown) => this.#problemReply(error, request));
    return request.isAccepted ? await inOnePiece(reply) : undefined;
  }

  #problemReply(error: unknown, request: ApiRequest): ApiReply {
    const known = isQuorateError(error) ? error : undefined;
    if (known === undefined) this.#services.onInternalError(error, request.source);
    return problemReply(withCredentialsDetail(known ?? errInternal(), request));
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

  #find({ method, path }: Pick<ApiRequest, "method" | "path">): Entry | undefined {
    return this.#router.find(method === "HEAD" ? "GET" : method, path)?.();
  }

  /** Responds with 405 if the path exists for other methods, and with 404 otherwise. */
  #unmatched({ method, path }: ApiRequest): ApiReply {
    const allow = METHODS.filter((other) => this.#find({ method: other, path }) !== undefined).join(", ");
    return allow === "" ? problemReply(errNothingThere(path)) : problemReply(errMethodNotAllowed(method, allow), { allow });
  }

  /** @param forwarded the caller, if another member has authenticated it */
  async #respond(request: ApiRequest, forwarded?: ResolvedCaller): Promise<ApiReply> {
    const entry = this.#find(request);
    if (entry === undefined) return this.#unmatched(request);
    const { operation } = entry;
    if (request.body.length > this.#services.maxRequestBytes && operation.inSteps === undefined)
      throw errBodyTooLarge(this.#services.maxRequestBytes);
    const isLong = request.body.length > shortBytesOf(operation, this.#services.maxRequestBytes);
    if (isLong) request.keepOrder?.();
    const { caller, author, permissionsKey, member: resolved } = forwarded ?? (await resolveCaller(this.#services, request));
    const allowed = isLeaderless(this.#services.member) ? withoutWaiting(resolved) : resolved;
    const params = check(operation.params, paramsOf(entry, request.path), "path");
    const query = checkedQuery(entry, request);
    // Only the read barrier can tell whether a member that is behind its reader lags, or has lost its data.
    const readsLocally = entry.readsLocally && positionOf(request, query) <= this.#services.member.store.revision;
    const member = readsLocally ? withReadConsistency(allowed, request) : allowed;
    const headers = check(operation.headers, headersOf(operation, request), "header");
    const head = { params, query, headers, request, member, caller, author, permissionsKey };
    if (!isLong) return await this.#call(entry, head, bodyOf(operation, request));
    const read = (): Promise<unknown> => scheduleSteps(this.#services.scheduler, Infinity, this.#longBodyOf(operation, request), true);
    const use = (body: unknown): Promise<ApiReply> => this.#call(entry, head, body);
    const { memoryLimits, scheduler, after } = this.#services;
    return memoryLimits !== undefined && (await scheduleSteps(scheduler, 1, isDense(request.body), true))
      ? memoryLimits.handleDense(read, use, after)
      : use(await read());
  }

  async #call(entry: Entry, head: Head, body: unknown): Promise<ApiReply> {
    try {
      const { member } = this.#services;
      if (alwaysNeedsLeader(entry.operation, head.request) && isLeaderless(member) && !passesOnRenewal(entry.operation, member))
        throw errNoLeader();
      await this.#catchUp(head.request);
      const key = idempotencyKeyOf(head.request);
      const call = this.#callOf(entry, head, body);
      if (head.request instanceof ForwardedRequest) head.request.isAccepted = true;
      const ofLeader = isForLeader(entry.operation, call) ? await forwardToLeader(entry.operation, call, head.author) : undefined;
      if (ofLeader !== undefined) return ofLeader;
      const reply = await (key === undefined || isStream(entry, head)
        ? entry.operation.handle(call)
        : this.#deduplicator.handle(entry.operation, call, key));
      return entry.hasEvents ? { ...reply, headers: { ...reply.headers, vary: "accept" } } : reply;
    } catch (error) {
      head.member.audit?.refused(error);
      throw withMissingGrant(error, { ...head, body, services: this.#services }, entry.operation);
    }
  }

  #callOf({ operation }: Entry, head: Head, body: unknown): CheckedCall {
    const { params, query, headers, request, caller, permissionsKey, member: allowed } = head;
    const services = this.#services;
    const proposes = operation.repeat === "command" || operation.repeat === "decision";
    const writer = operation.method === "GET" ? allowed : new RepeatAwareMember(allowed, services.member, !proposes);
    const store = this.#storeFor(operation, request, writer);
    store.nameCaller = () => callerNameOf(caller, request);
    const member = proposes ? writer : allowed;
    const context = { store: operation.group.wrapStore?.(store, services.host) ?? store, host: services.host };
    return new CheckedCall({
      params,
      query,
      headers,
      body,
      request,
      caller,
      permissionsKey,
      member,
      store,
      once: undefined,
      context,
      services,
    });
  }

  *#longBodyOf({ body: schema, inSteps, group }: Operation, { body }: ApiRequest): Steps<unknown> {
    const json = yield* parseJsonInSteps(body, "body", group.userMembers);
    yield;
    if (inSteps === undefined) return checkedBody(schema as z.ZodType, json, body.length);
    yield* checkTxnsSize(json, body.length, this.#services.maxRequestBytes);
    yield* limitFields(json);
    return yield* inSteps(json);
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
   */
  async #catchUp(request: ApiRequest): Promise<void> {
    const text = request.header("quorate-min-revision");
    if (text === undefined) return;
    if (!/^\d{1,16}$/.test(text))
      throw errBadField("quorate-min-revision", "quorate-min-revision: must be a revision, which is a whole number");
    const { member } = this.#services;
    const wanted = Number(text);
    if (member.store.revision >= wanted) return;
    if (isLeaderless(member)) throw errNoLeader();
    await member.readBarrier();
    if (member.store.revision >= wanted) return;
    const details = { revision: member.store.revision, minRevision: wanted };
    throw errBehind(details);
  }
}

const METHODS = ["GET", "PUT", "POST", "PATCH", "DELETE", "HEAD"];

/** What a stream acquires belongs to its connection, so each delivery needs its own, whatever its idempotency key. */
function isStream({ hasEvents }: Entry, { query, request }: Head): boolean {
  return (query as { readonly hold?: string }).hold !== undefined || (hasEvents && wantsEvents(request));
}

/** The revision after which a reader continues; 0 if it names none. */
function positionOf(request: ApiRequest, { after }: { readonly after?: unknown }): number {
  return lastEventId(request) ?? (typeof after === "number" ? after : 0);
}

/** Returns the checked query of a request. @throws QuorateError badField */
export function checkedQuery(entry: Entry, request: ApiRequest): object {
  return check(entry.operation.query, queryOf(entry, request.query), "query");
}

/** Builds a router for operations. It holds no state of a store, so all stores can share it. */
export function routerOf(operations: readonly LazyOperation[]): Router<() => Entry> {
  const router = new Router<() => Entry>();
  for (const { method, path, build } of operations) {
    let entry: Entry | undefined;
    router.add(method, path, () => (entry ??= entryOf(build())));
  }
  return router;
}

/** Precomputes what the dispatcher needs for each request to an operation. */
export function entryOf(operation: Operation): Entry {
  const fields = Object.entries({ ...operation.params?.shape, ...operation.query?.shape });
  return {
    operation,
    params: operation.path.split("/").flatMap((segment, start) => {
      const [, name, star] = /^\{(\w+)(\*?)\}$/.exec(segment) ?? [];
      return name === undefined ? [] : [{ name, start, end: star === "*" ? undefined : start + 1 }];
    }),
    bytes: new Set(fields.filter(([, field]) => (field as z.ZodType).meta()?.["bytes"] === true).map(([name]) => name)),
    readsLocally: hasSerializable(operation),
    hasEvents: Object.values(operation.replies).some(({ events }) => events !== undefined),
  };
}

function paramsOf({ bytes, params }: Entry, path: string): Record<string, string> {
  const segments = path.split("/");
  const found: Record<string, string> = {};
  for (const { name, start, end } of params) {
    const read = bytes.has(name) ? decodeBytes : decodeSegment;
    found[name] = read(segments.slice(start, end).join("/"), name);
  }
  return found;
}

/** No text begins with the byte 0xFF. It marks the names `.` and `..`, which URLs drop from a path otherwise. */
function decodeSegment(text: string, field: string): string {
  return decode(text.replace(/^%FF(?=\.|%2E)/i, ""), field);
}

function decode(text: string, field: string): string {
  return utf8Decode(decodeBytes(text, field));
}

function queryOf({ bytes, readsLocally }: Entry, query: string): Record<string, string | string[]> {
  const found: Record<string, string | string[]> = {};
  for (const part of query === "" ? [] : query.split("&")) {
    const equals = part.indexOf("=");
    const [name, value] = equals < 0 ? [part, ""] : [part.slice(0, equals), part.slice(equals + 1)];
    const key = decode(name, "query");
    if (key === "token" || key === "") continue; // credentials
    if (key === SERIALIZABLE && readsLocally) continue;
    const plain = value.replaceAll("+", "%20");
    const text = bytes.has(key) ? decodeBytes(plain, key) : decode(plain, key);
    const before = found[key];
    if (Array.isArray(before)) before.push(text);
    else found[key] = before === undefined ? text : [before, text];
  }
  return found;
}

function headersOf({ headers }: Operation, request: ApiRequest): Record<string, string> {
  const found: Record<string, string> = {};
  for (const name of Object.keys(headers?.shape ?? {})) {
    const value = request.header(name);
    if (value !== undefined) found[name] = value;
  }
  return found;
}

/** Bodies up to these sizes are validated within a few milliseconds, whatever they contain. */
const SHORT_TXN_BYTES = 1_024;
const SHORT_BODY_BYTES = 64 * 1_024;

/** The size of the largest body that is validated without yielding. */
function shortBytesOf({ body, inSteps }: Operation, maxRequestBytes: number): number {
  if (inSteps !== undefined) return Math.min(SHORT_TXN_BYTES, maxRequestBytes);
  return body === undefined || body === BYTES ? Infinity : SHORT_BODY_BYTES;
}

function bodyOf({ body, fastParse, group }: Operation, request: ApiRequest): unknown {
  if (body === BYTES) return request.body;
  if (body === undefined) {
    if (request.body !== EMPTY) throw errBadField("body", "body: must be empty for this request");
    return undefined;
  }
  const json = parseJson(request.body, "body", group.userMembers);
  // OpenAPI Generator's Go client sends `null` if an optional body is not set.
  if (json === null && !body.safeParse(null).success && body.safeParse(undefined).success) return body.parse(undefined);
  return fastParse?.(json) ?? checkedBody(body, json, request.body.length);
}

function checkedBody(schema: z.ZodType, json: unknown, bytes: number): unknown {
  limitLists(schema, json, bytes);
  const result = schema.safeParse(json, FIELD_MESSAGES);
  if (!result.success) throw badField(result.error, "body");
  return result.data;
}

/** Checks the fields against the schema. @throws QuorateError badField for the first invalid field */
function check(schema: z.ZodObject | undefined, fields: Readonly<Record<string, unknown>>, location: "path" | "query" | "header"): object {
  if (schema === undefined) {
    const [name] = Object.keys(fields);
    if (name !== undefined) throw errBadField(name, `${name}: is not a parameter of this request, which has none`);
    return {};
  }
  const result = schema.safeParse(fields, FIELD_MESSAGES);
  if (result.success) return result.data;
  const [issue] = result.error.issues;
  if (issue?.code === "unrecognized_keys") {
    const [name] = issue.keys;
    throw errBadField(name!, `${name}: is not a parameter of this request; the parameters are ${Object.keys(schema.shape).join(", ")}`);
  }
  const name = String(issue?.path[0]);
  const isList = (schema.shape[name] as z.ZodType | undefined)?.meta()?.["type"] === "array";
  if (location === "query" && Array.isArray(fields[name]) && !isList) throw errBadField(name, `${name}: must be given once`);
  throw badField(result.error, location);
}
