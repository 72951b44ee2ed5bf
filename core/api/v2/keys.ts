/**
 * `/v2/keys`: reads, writes and watches of the v2 keys API.
 *
 * A plain read uses local data, as in etcd; `quorum=true` makes it linearizable. A watch replies with its headers immediately and with the
 * event later. It is registered before the reply is created, so that no event is missed.
 * Source: etcd v2 API documentation (https://etcd.io/docs/v2.3/api/), and replies of etcd 3.4.23 to the same requests.
 */
import { type Bytes, EMPTY, ascii, prefixEnd } from "../../bytes/bytes.ts";
import { isQuorateError } from "../../errors.ts";
import { readOf } from "../../recipes/requests.ts";
import { errStalled } from "../../replica/cluster/leadership.ts";
import type { Member } from "../../replica/member.ts";
import type { V2Result } from "../../store/v2-tree/v2-command.ts";
import { LongListing } from "../../store/v2-tree/v2-listing.ts";
import { IN_TREE_BYTES_MAX, ancestors, directoryKey, parentPath } from "../../store/v2-tree/v2-path.ts";
import type { ApiReply, ApiRequest } from "../http/exchange.ts";
import { hexId } from "../../bytes/hex-id.ts";
import { accessProbe } from "../../access/previous-values.ts";
import { releaseBodyWhenSent } from "../http/late-replies.ts";
import { bodyTooLargeReply } from "../http/pages.ts";
import { hasLeft } from "../../access/requester.ts";
import { SlicedReply, type SlicingHost } from "../sliced-reply.ts";
import { withEventTimes, withExpiryTime } from "./expiry-times.ts";
import { encodeEvent, encodeGet } from "./json.ts";
import { type KeyRequest, checkKeyRequest, commandOf } from "./key-request.ts";
import { watchBody } from "./key-watch.ts";
import { CORS, faultReply, methodNotAllowed, refusalReply, textReply } from "./replies.ts";
import type { StoreCounters } from "./store-counters.ts";
import type { UnsentEvents } from "./unsent-events.ts";
import { scheduleRead, BUDGET_BYTES } from "../../local-store/scheduled-reads.ts";

const METHODS = "HEAD,GET,PUT,POST,DELETE";

export interface KeysDeps {
  readonly member: Member;
  /** Whether the caller has restricted permissions, so that each read must be checked. */
  readonly isRestricted: boolean;
  /** Milliseconds since 1970. */
  readonly now: () => number;
  readonly counters: StoreCounters;
  /** See `V2Deps`. */
  readonly maxRequestBytes: number;
  readonly host: SlicingHost;
  readonly unsent: UnsentEvents;
}

/** A read whose reply is generated in time slices. */
interface LongRead {
  readonly headers: ApiReply["headers"];
  readonly chunks: Iterable<Bytes>;
  readonly request: ApiRequest;
}

/** Result of a scheduled read. The reply is a promise if it is generated in time slices. */
interface Read {
  readonly reply: ApiReply | Promise<ApiReply>;
}

const sizeOf = ({ reply }: Read): number => (reply instanceof Promise || typeof reply.body !== "string" ? BUDGET_BYTES : reply.body.length);

/** Maximum length of a path in bytes. It leaves room for the name of an in-order key and for the slash of a directory. */
const PATH_BYTES_MAX = IN_TREE_BYTES_MAX - 32;

/** Each directory is a key with its whole path, so a few kilobytes of slashes can become tens of megabytes. */
const DIRECTORIES_BYTES_MAX = 16 * 1024 * 1024;
const TOO_DEEP = "URI Too Long: the paths of its directories have more than 16 MiB together; create them one by one\n";

/** Actions whose replies `noValueOnSuccess` shortens. */
const SHORTENED: ReadonlySet<string> = new Set(["set", "create", "update", "compareAndSwap"]);

/** Caches the hexadecimal ID at module level: every reply needs it, and handlers are created per request. */
let lastCluster = { id: "", hex: "" };

export class KeysHandler {
  readonly #member: Member;
  readonly #isRestricted: boolean;
  readonly #now: () => number;
  readonly #counters: StoreCounters;
  readonly #maxRequestBytes: number;
  readonly #host: SlicingHost;
  readonly #unsent: UnsentEvents;

  constructor(deps: KeysDeps) {
    this.#member = deps.member;
    this.#isRestricted = deps.isRestricted;
    this.#now = deps.now;
    this.#counters = deps.counters;
    this.#maxRequestBytes = deps.maxRequestBytes;
    this.#host = deps.host;
    this.#unsent = deps.unsent;
  }

  /** In hexadecimal. */
  get #clusterId(): string {
    const id = this.#member.clusterId;
    if (id !== lastCluster.id) lastCluster = { id, hex: hexId(id) };
    return lastCluster.hex;
  }

  /** @param rest the decoded and cleaned path after `/v2/keys` */
  handle(request: ApiRequest, rest: Bytes): ApiReply | Promise<ApiReply> {
    const { method } = request;
    const known = method === "GET" || method === "PUT" || method === "POST" || method === "DELETE" || method === "HEAD";
    if (!known) return methodNotAllowed(METHODS);
    if (rest.length > PATH_BYTES_MAX) return textReply(414, "URI Too Long\n");
    const path = rest === "" || rest === "/" ? ascii("/") : rest.endsWith("/") ? (rest.slice(0, -1) as Bytes) : rest;
    const sent = { method, query: request.query, contentType: request.header("content-type"), body: request.body };
    const checked = checkKeyRequest(path, sent, this.#now());
    if (!checked.ok) return withoutBody(faultReply(checked.fault, this.#clusterId), method);
    const keyRequest = checked.request;
    if (path.length + (keyRequest.value?.length ?? 0) > this.#maxRequestBytes) return bodyTooLargeReply(request.path);
    if ((method === "PUT" || method === "POST") && this.#makesTooManyDirectories(path)) return textReply(414, TOO_DEEP);
    if (method === "PUT") return this.#write("put", keyRequest);
    if (method === "POST") return this.#write("post", keyRequest);
    if (method === "DELETE") return this.#write("delete", keyRequest);
    if (method === "GET" && keyRequest.quorum) return this.#quorumRead(keyRequest, request);
    if (keyRequest.wait) return this.#wait(keyRequest);
    return this.#read(keyRequest, request);
  }

  /** @param index value of `x-etcd-index` */
  #headers(index: number): Record<string, string> {
    const status = this.#member.status();
    return {
      ...CORS,
      "content-type": "application/json",
      "x-etcd-cluster-id": this.#clusterId,
      "x-etcd-index": String(index),
      "x-raft-index": String(status.raftIndex),
      "x-raft-term": String(status.term),
    };
  }

  /**
   * Checks read permission for a node, and for a directory's whole subtree.
   * @param isForBelow also check keys that may be created below it later, for recursive watches
   * @returns the error reply, or undefined if allowed
   */
  #denial(path: Bytes, isForBelow = false): ApiReply | undefined {
    const { store } = this.#member;
    if (!this.#isRestricted) return undefined;
    try {
      store.range(accessProbe({ key: path, end: EMPTY }));
      const below = path === "/" ? path : ((path + "/") as Bytes);
      if (isForBelow || store.v2.node(path)?.value === null) store.range(accessProbe({ key: below, end: prefixEnd(below) }));
      return undefined;
    } catch (error) {
      return refusalReply(error, this.#clusterId);
    }
  }

  #read(keyRequest: KeyRequest, request: ApiRequest): ApiReply | Promise<ApiReply> {
    // Covers the node, its subtree and a few neighbouring keys.
    const isLight = (): boolean =>
      this.#member.store.isLight?.(readOf({ key: keyRequest.path, end: prefixEnd(directoryKey(keyRequest.path)) })) !== false;
    const read = (): Read => ({ reply: this.#readNow(keyRequest, request) });
    const done = scheduleRead(this.#host, { read, isLight, bytesOf: sizeOf, requester: request, heedsBacklog: true });
    if (!(done instanceof Promise)) return done.reply;
    return done.then(
      ({ reply }) => (reply instanceof Promise ? reply : releaseBodyWhenSent(reply)),
      (error: unknown) => refusalReply(error, this.#clusterId),
    );
  }

  #readNow(keyRequest: KeyRequest, request: ApiRequest): ApiReply | Promise<ApiReply> {
    const { store } = this.#member;
    const denial = this.#denial(keyRequest.path);
    if (denial !== undefined) return withoutBody(denial, request.method);
    const tree = store.v2;
    const node = tree.node(keyRequest.path);
    this.#counters.count("gets", node !== undefined);
    if (node === undefined) return withoutBody(refusalReply(tree.whyMissing(keyRequest.path), this.#clusterId), request.method);
    const headers = this.#headers(tree.index);
    if (request.method === "HEAD") return { status: 200, headers, body: EMPTY };
    const listing = tree.list(node, keyRequest.recursive);
    const chunks = encodeGet(node, listing, this.#member.time(), (one) => withExpiryTime(store, one));
    if (listing instanceof LongListing) return this.#readLong(listing, { headers, chunks, request });
    return { status: 200, headers, body: [...chunks].join("") as Bytes };
  }

  async #readLong(listing: LongListing, { headers, chunks, request }: LongRead): Promise<ApiReply> {
    const reply = new SlicedReply(listing, this.#host);
    try {
      await reply.prepare(() => !hasLeft(request), request.source);
    } catch (error) {
      return refusalReply(error, this.#clusterId);
    }
    return { status: 200, headers, body: reply.chunks(chunks) };
  }

  async #quorumRead(keyRequest: KeyRequest, request: ApiRequest): Promise<ApiReply> {
    try {
      const barrier = this.#member.readBarrier();
      if (barrier !== undefined) await barrier;
    } catch (error) {
      return refusalReply(error, this.#clusterId);
    }
    return this.#read(keyRequest, request);
  }

  #wait(keyRequest: KeyRequest): ApiReply {
    const tree = this.#member.store.v2;
    const denial = this.#denial(keyRequest.path, keyRequest.recursive);
    if (denial !== undefined) return denial;
    try {
      if (this.#member.status().isStalled === true) throw errStalled();
      const { path, recursive, waitIndex, stream } = keyRequest;
      const { auth } = this.#member.store;
      const wasEnabled = auth.enabled;
      const isAllowed = (): boolean =>
        // A watch opened before authentication was enabled has no authenticated user.
        this.#isRestricted ? this.#denial(path, recursive) === undefined : wasEnabled || !auth.enabled;
      const { onRevoked } = this.#member;
      const onStalled = (listener: () => void) => this.#member.onStalled?.(listener);
      const options = { tree, isAllowed, onRevoked, onStalled, path, recursive, sinceIndex: waitIndex, stream };
      const body = watchBody(options, this.#host, this.#unsent);
      return { status: 200, headers: this.#headers(tree.index), body };
    } catch (error) {
      return refusalReply(error, this.#clusterId);
    }
  }

  #makesTooManyDirectories(path: Bytes): boolean {
    if (path.length ** 2 <= DIRECTORIES_BYTES_MAX) return false;
    if (ancestors(path).reduce((bytes, { length }) => bytes + length, 0) <= DIRECTORIES_BYTES_MAX) return false;
    return this.#member.store.v2.node(parentPath(path)) === undefined;
  }

  async #write(method: "put" | "post" | "delete", keyRequest: KeyRequest): Promise<ApiReply> {
    // A caller with write-only access must not learn the previous value, from the reply or from a failed comparison.
    const denial = this.#denial(keyRequest.path);
    if (denial !== undefined && keyRequest.prevValue !== "") return denial;
    let result: V2Result;
    try {
      ({ result } = await this.#member.propose(commandOf(method, keyRequest)));
    } catch (error) {
      const isUnauthorised = isQuorateError(error) && (error.code === "permissionDenied" || error.reason === "userEmpty");
      if (!isUnauthorised) this.#counters.countRefused(method, keyRequest);
      return withExactIndex(refusalReply(error, this.#clusterId), keyRequest);
    }
    const { action, node, prev } = result;
    this.#counters.countDone(action);
    const created = action === "create" || (action === "set" && prev === null);
    const { store } = this.#member;
    const short = keyRequest.noValueOnSuccess && SHORTENED.has(action);
    const body = short
      ? ascii(`{"action":"${action}"}\n`)
      : encodeEvent(...withEventTimes(store, result, store.clockMs), denial === undefined ? "all" : keyRequest.refresh ? "none" : "new");
    return { status: created ? 201 : 200, headers: this.#headers(node.modifiedIndex), body };
  }
}

/** Commands store the index as a number. One that is too large to be exact matches no node, and the reply contains it as sent. */
function withExactIndex(reply: ApiReply, { prevIndex, prevIndexText }: KeyRequest): ApiReply {
  if (prevIndex <= Number.MAX_SAFE_INTEGER || typeof reply.body !== "string") return reply;
  return { ...reply, body: reply.body.replace(`[${prevIndex} != `, `[${BigInt(prevIndexText)} != `) as Bytes };
}

function withoutBody(reply: ApiReply, method: string): ApiReply {
  return method === "HEAD" ? { ...reply, body: EMPTY } : reply;
}
