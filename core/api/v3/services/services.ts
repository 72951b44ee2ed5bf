/**
 * etcd's v3 API as tables: services with their methods, and for each method its messages, its paths in the JSON gateway and its
 * implementation. The JSON routes, the gRPC server and the descriptors are all built from these tables, so they cannot contradict each
 * other.
 *
 * Permissions are checked here and by the `Member` of each call. Source: etcd 3.7's rpc.proto, v3lock.proto and v3election.proto, with the
 * paths in their `google.api.http` options.
 */
import { QuorateError, errNotForLearner, isQuorateError } from "../../../errors.ts";
import type { Member } from "../../../replica/member.ts";
import type { SlicingHost } from "../../sliced-reply.ts";
import type { StoreView } from "../../../store/store-view.ts";
import type { Authenticator } from "../../../access/authenticator.ts";
import { checkAdmin } from "../../../access/authorised-member.ts";
import { checkUser } from "../../../access/before-proposing.ts";
import { nameOf } from "../../../access/caller.ts";
import type { Credentials } from "../../../access/credentials.ts";
import * as auth from "../codec/auth-messages.ts";
import { type AuthHost, AuthService, type Forcing } from "./auth-service.ts";
import type { Cancellation } from "./cancellation.ts";
import * as cluster from "../codec/cluster-messages.ts";
import { ClusterService } from "./cluster-service.ts";
import { ElectionService } from "./election.ts";
import type { GatewayRelease } from "../gateway/gateway-release.ts";
import { KvService, type RequestLimits } from "./kv-service.ts";
import type { LongReply } from "./long-reply.ts";
import { LeaseService } from "./lease-service.ts";
import { LockService } from "./lock.ts";
import { MaintenanceService, type MaintenanceDeps } from "./maintenance-service.ts";
import { checkRequestSize } from "../codec/message-size.ts";
import type { MessageTable } from "../codec/message-table.ts";
import * as m from "../codec/messages.ts";
import { type PartsLimit, txnParts } from "../codec/request-parts.ts";
import * as recipe from "../codec/recipe-messages.ts";
import { snapshotFormatOf } from "./snapshot-format.ts";
import { withNamespaceUrls } from "../../namespace-members.ts";
import type { Requester } from "../../../access/requester.ts";

/** One call of a method, with the caller and its permissions. */
export interface Call {
  /** The member, restricted to the caller's permissions. */
  readonly member: Member;
  readonly credentials: Credentials;
  /** Identifies the client if the reply has to queue in the scheduler. */
  readonly requester?: Requester;
  /** Upper bound for the size of the request in protobuf. */
  readonly bytesAtMost: number;
  /** The etcd release to emulate for callers with limited permissions, where releases differ. Default: 3.7. */
  readonly release?: GatewayRelease;
}

/** The call of a stream of requests, whose client is authenticated once. */
export function callOfStream(credentials: Credentials, authenticator: Authenticator, bytesAtMost: number): Call {
  const member = authenticator.streamMemberFor(credentials);
  return {
    get member() {
      return member();
    },
    credentials,
    bytesAtMost,
  };
}

interface MethodBase<Request, Reply> {
  /** Name within its service. */
  readonly name: string;
  /** Paths in the JSON gateway, below the prefix of the version. The first one is the current one. Empty for methods of gRPC only. */
  readonly paths: readonly string[];
  readonly request: MessageTable<Request>;
  readonly reply: MessageTable<Reply>;
  /** Default: `DEFAULT_PARTS`. */
  readonly parts?: PartsLimit;
}

/** One request, one reply, which may be generated in slices. Throws or rejects with QuorateError for expected errors. */
export interface UnaryMethod<Request, Reply> extends MethodBase<Request, Reply> {
  readonly kind: "unary";
  call(request: Request, call: Call): Reply | LongReply | Promise<Reply | LongReply>;
}

/** One request, and a reply that can take long. Its errors are converted by `waitingError`. */
export interface WaitingMethod<Request, Reply> extends MethodBase<Request, Reply> {
  readonly kind: "waiting";
  call(request: Request, call: Call, cancellation: Cancellation): Promise<Reply>;
}

/** One request, many replies. The call itself throws if the request is invalid. */
export interface ServerStreamMethod<Request, Reply> extends MethodBase<Request, Reply> {
  readonly kind: "serverStream";
  call(request: Request, call: Call, cancellation: Cancellation): AsyncIterable<Reply>;
}

/** Many requests, each with one reply, in order. */
export interface BidiStreamMethod<Request, Reply> extends MethodBase<Request, Reply> {
  readonly kind: "bidiStream";
  call(request: Request, call: Call): Promise<Reply>;
}

/** Requests and replies in both directions, without a fixed order. Implemented by `WatchService`. */
export interface WatchMethod extends MethodBase<m.WatchRequestMessage, m.WatchResponseMessage> {
  readonly kind: "watch";
}

/** Any method, without the types of its messages. */
export type Method =
  | UnaryMethod<unknown, unknown>
  | WaitingMethod<unknown, unknown>
  | ServerStreamMethod<unknown, unknown>
  | BidiStreamMethod<unknown, unknown>
  | WatchMethod;

export interface Service {
  /** Fully qualified name. */
  readonly name: string;
  readonly methods: readonly Method[];
}

export interface ServiceDeps extends SlicingHost, AuthHost, RequestLimits, MaintenanceDeps {
  readonly member: Member;
  readonly authenticator: Authenticator;
  /** Set for a namespace whose members advertise the default store. */
  readonly needsNamespaceUrls?: boolean;
  /** Shorter TTLs are raised to this. */
  readonly minLeaseTtlSeconds: number;
}

export function v3Services(deps: ServiceDeps): Service[] {
  const services: Service[] = [
    { name: "etcdserverpb.KV", methods: kvMethods(deps) },
    { name: "etcdserverpb.Watch", methods: [WATCH] },
    { name: "etcdserverpb.Lease", methods: leaseMethods(deps) },
    { name: "etcdserverpb.Cluster", methods: clusterMethods(deps).map((method) => withSizeLimit(method, deps)) },
    { name: "etcdserverpb.Maintenance", methods: maintenanceMethods(deps) },
    { name: "etcdserverpb.Auth", methods: authMethods(deps).map((method) => withSizeLimit(method, deps)) },
    { name: "v3lockpb.Lock", methods: lockMethods(deps) },
    { name: "v3electionpb.Election", methods: electionMethods(deps) },
  ];
  return services.map(({ name, methods }) => ({ name, methods: methods.map((method) => notForLearners(method, deps.member)) }));
}

/** A learner answers only serializable ranges and status requests, as in etcd 3.4. `WatchService` has its own check. */
function notForLearners(method: Method, member: Member): Method {
  if (method.kind === "watch" || method.name === "Status") return method;
  const isServed = (request: unknown): boolean => method.name === "Range" && (request as m.RangeRequestMessage).serializable;
  const call = method.call as (request: unknown, by: Call, cancellation: Cancellation) => unknown;
  const checked = (request: unknown, by: Call, cancellation: Cancellation): unknown => {
    if (member.isLearner && !isServed(request)) throw errNotForLearner();
    return call(request, by, cancellation);
  };
  return { ...method, call: checked } as Method;
}

/** Refuses requests that are too large for the log. The services of keys, locks and elections have checks of their own. */
function withSizeLimit(method: Method, { maxRequestBytes }: RequestLimits): Method {
  if (method.kind !== "unary") return method;
  const checked = (request: unknown, by: Call): unknown => {
    checkRequestSize(method.request, request, by.bytesAtMost, maxRequestBytes);
    return method.call(request, by);
  };
  return { ...method, call: checked };
}

/** Converts the error of a waiting method. etcd serves these through a client of its own, which drops the code. */
export function waitingError(error: unknown): unknown {
  if (!isQuorateError(error) || error.reason === "notForLearner") return error;
  return new QuorateError("unknown", error.reason, error.message, error.details);
}

const WATCH: WatchMethod = { kind: "watch", name: "Watch", paths: ["/watch"], request: m.WATCH_REQUEST, reply: m.WATCH_RESPONSE };

function kvMethods(deps: ServiceDeps): Method[] {
  const kv = serviceOf(deps, (member) => new KvService(member, deps));
  return [
    unary("Range", ["/kv/range"], m.RANGE_REQUEST, m.RANGE_RESPONSE, (request, call) => kv(call).range(request, call.requester)),
    erased({
      kind: "serverStream",
      name: "RangeStream",
      paths: [],
      request: m.RANGE_REQUEST,
      reply: m.RANGE_STREAM_RESPONSE,
      call: (request, call) => kv(call).rangeStream(request),
    }),
    unary("Put", ["/kv/put"], m.PUT_REQUEST, m.PUT_RESPONSE, (request, call) => kv(call).put(request, call.bytesAtMost)),
    unary("DeleteRange", ["/kv/deleterange"], m.DELETE_RANGE_REQUEST, m.DELETE_RANGE_RESPONSE, (request, call) =>
      kv(call).deleteRange(request, call.bytesAtMost),
    ),
    {
      ...unary("Txn", ["/kv/txn"], m.TXN_REQUEST, m.TXN_RESPONSE, (request, call) =>
        kv(call).txn(request, call.bytesAtMost, call.requester),
      ),
      parts: txnParts(deps.maxTxnOps),
    },
    unary("Compact", ["/kv/compaction"], m.COMPACTION_REQUEST, m.COMPACTION_RESPONSE, (request, call) =>
      caughtUp(call, deps, (now) => kv(now).compact(request)),
    ),
  ];
}

/** The paths below `/kv/lease` are those of etcd 3.2. Later releases still support them. */
function leaseMethods(deps: ServiceDeps): Method[] {
  const lease = serviceOf(deps, (member) => new LeaseService(member, deps.minLeaseTtlSeconds, deps));
  /** etcd 3.7 refuses a reply that would omit unreadable keys, which takes the unfiltered store to detect. */
  const unrestrictedFor = ({ release }: Call): StoreView | null => (release === "3.4" ? null : deps.member.store);
  const paths = (name: string): string[] => [`/lease/${name}`, `/kv/lease/${name}`];
  return [
    unary("LeaseGrant", ["/lease/grant"], m.LEASE_GRANT_REQUEST, m.LEASE_GRANT_RESPONSE, (request, call) => lease(call).grant(request)),
    unary("LeaseRevoke", paths("revoke"), m.LEASE_REVOKE_REQUEST, m.LEASE_REVOKE_RESPONSE, (request, call) => lease(call).revoke(request)),
    erased({
      kind: "bidiStream",
      name: "LeaseKeepAlive",
      paths: ["/lease/keepalive"],
      request: m.LEASE_KEEP_ALIVE_REQUEST,
      reply: m.LEASE_KEEP_ALIVE_RESPONSE,
      call: (request, call) => lease(call).keepAlive(request),
    }),
    unary("LeaseTimeToLive", paths("timetolive"), m.LEASE_TIME_TO_LIVE_REQUEST, m.LEASE_TIME_TO_LIVE_RESPONSE, (request, call) =>
      lease(call).timeToLive(request, unrestrictedFor(call)),
    ),
    unary("LeaseLeases", paths("leases"), m.LEASE_LEASES_REQUEST, m.LEASE_LEASES_RESPONSE, (_, call) =>
      lease(call).leases(unrestrictedFor(call), call.requester),
    ),
  ];
}

function clusterMethods(deps: ServiceDeps): Method[] {
  const guarded = guardedServiceOf(deps, (member) => member);
  const serviceFor = (member: Member, { credentials }: Call): ClusterService =>
    new ClusterService(deps.needsNamespaceUrls === true ? withNamespaceUrls(member, credentials) : member);
  const known = (call: Call): ClusterService => serviceFor(guarded.known(call), call);
  const admin = (call: Call): ClusterService => serviceFor(guarded.admin(call), call);
  const paths = (name: string): string[] => [`/cluster/member/${name}`];
  return [
    unary("MemberAdd", paths("add"), cluster.MEMBER_ADD_REQUEST, cluster.MEMBER_ADD_RESPONSE, (request, call) => admin(call).add(request)),
    unary("MemberRemove", paths("remove"), cluster.MEMBER_REMOVE_REQUEST, cluster.MEMBER_REMOVE_RESPONSE, (request, call) =>
      admin(call).remove(request),
    ),
    unary("MemberUpdate", paths("update"), cluster.MEMBER_UPDATE_REQUEST, cluster.MEMBER_UPDATE_RESPONSE, (request, call) =>
      admin(call).update(request),
    ),
    unary("MemberList", paths("list"), cluster.MEMBER_LIST_REQUEST, cluster.MEMBER_LIST_RESPONSE, (_, call) => known(call).list()),
    unary("MemberPromote", paths("promote"), cluster.MEMBER_PROMOTE_REQUEST, cluster.MEMBER_PROMOTE_RESPONSE, (request, call) =>
      admin(call).promote(request),
    ),
  ];
}

/** `hash` covers the whole store, as in etcd 3.4. `hashkv` is a path of etcd 3.5. */
function maintenanceMethods(deps: ServiceDeps): Method[] {
  const { service, known, admin } = guardedServiceOf(deps, (member) => new MaintenanceService(member, deps));
  const paths = (name: string): string[] => [`/maintenance/${name}`];
  return [
    unary("Alarm", paths("alarm"), cluster.ALARM_REQUEST, cluster.ALARM_RESPONSE, (request, call) =>
      request.action === cluster.ALARM_ACTION.values.indexOf("GET")
        ? known(call).alarm(request)
        : caughtUp(call, deps, (now) => admin(now).alarm(request)),
    ),
    unary("Status", paths("status"), cluster.STATUS_REQUEST, cluster.STATUS_RESPONSE, (_, call) =>
      (call.release === "3.4" ? service : known)(call).status(),
    ),
    unary("Defragment", paths("defragment"), cluster.DEFRAGMENT_REQUEST, cluster.DEFRAGMENT_RESPONSE, (_, call) =>
      admin(call).defragment(),
    ),
    unary("Hash", paths("hash"), cluster.HASH_REQUEST, cluster.HASH_RESPONSE, (_, call) => admin(call).hash(call.requester)),
    unary("HashKV", paths("hashkv"), cluster.HASH_KV_REQUEST, cluster.HASH_KV_RESPONSE, (request, call) =>
      admin(call).hashKv(request, call.requester),
    ),
    erased({
      kind: "serverStream",
      name: "Snapshot",
      paths: paths("snapshot"),
      request: cluster.SNAPSHOT_REQUEST,
      reply: cluster.SNAPSHOT_RESPONSE,
      call: (_, call) => admin(call).snapshot(snapshotFormatOf(call.credentials), call.requester),
    }),
    unary("MoveLeader", paths("transfer-leadership"), cluster.MOVE_LEADER_REQUEST, cluster.MOVE_LEADER_RESPONSE, (request, call) =>
      service(call).moveLeader(request),
    ),
    unary("Downgrade", paths("downgrade"), cluster.DOWNGRADE_REQUEST, cluster.DOWNGRADE_RESPONSE, (request, call) =>
      admin(call).downgrade(request),
    ),
  ];
}

function authMethods(deps: ServiceDeps): Method[] {
  const { authenticator } = deps;
  const service = (call: Call): AuthService => new AuthService(call.member, authenticator, authenticator.callerOf(call.credentials), deps);
  return [
    unary("AuthEnable", ["/auth/enable"], auth.AUTH_ENABLE_REQUEST, auth.AUTH_ENABLE_RESPONSE, (_, call) => service(call).enable()),
    unary("AuthDisable", ["/auth/disable"], auth.AUTH_DISABLE_REQUEST, auth.AUTH_DISABLE_RESPONSE, (_, call) => service(call).disable()),
    unary("AuthStatus", ["/auth/status"], auth.AUTH_STATUS_REQUEST, auth.AUTH_STATUS_RESPONSE, (_, call) => service(call).status()),
    unary("Authenticate", ["/auth/authenticate"], auth.AUTHENTICATE_REQUEST, auth.AUTHENTICATE_RESPONSE, (request, call) =>
      service(call).authenticate(request, call.requester),
    ),
    ...userMethods(service),
    ...roleMethods(service),
  ];
}

const forcingOf = ({ credentials }: Call): Forcing => ({ force: credentials.header("quorate-force") === "true" });

function userMethods(service: (call: Call) => AuthService): Method[] {
  return [
    unary("UserAdd", ["/auth/user/add"], auth.USER_ADD_REQUEST, auth.USER_ADD_RESPONSE, (request, call) =>
      service(call).userAdd(request, forcingOf(call)),
    ),
    unary("UserGet", ["/auth/user/get"], auth.USER_GET_REQUEST, auth.USER_GET_RESPONSE, (request, call) => service(call).userGet(request)),
    unary("UserList", ["/auth/user/list"], auth.USER_LIST_REQUEST, auth.USER_LIST_RESPONSE, (_, call) => service(call).userList()),
    unary("UserDelete", ["/auth/user/delete"], auth.USER_DELETE_REQUEST, auth.USER_DELETE_RESPONSE, (request, call) =>
      service(call).userDelete(request, forcingOf(call)),
    ),
    unary(
      "UserChangePassword",
      ["/auth/user/changepw"],
      auth.USER_CHANGE_PASSWORD_REQUEST,
      auth.USER_CHANGE_PASSWORD_RESPONSE,
      (request, call) => service(call).userChangePassword(request, forcingOf(call)),
    ),
    unary("UserGrantRole", ["/auth/user/grant"], auth.USER_GRANT_ROLE_REQUEST, auth.USER_GRANT_ROLE_RESPONSE, (request, call) =>
      service(call).userGrant(request),
    ),
    unary("UserRevokeRole", ["/auth/user/revoke"], auth.USER_REVOKE_ROLE_REQUEST, auth.USER_REVOKE_ROLE_RESPONSE, (request, call) =>
      service(call).userRevoke(request),
    ),
  ];
}

function roleMethods(service: (call: Call) => AuthService): Method[] {
  return [
    unary("RoleAdd", ["/auth/role/add"], auth.ROLE_ADD_REQUEST, auth.ROLE_ADD_RESPONSE, (request, call) => service(call).roleAdd(request)),
    unary("RoleGet", ["/auth/role/get"], auth.ROLE_GET_REQUEST, auth.ROLE_GET_RESPONSE, (request, call) => service(call).roleGet(request)),
    unary("RoleList", ["/auth/role/list"], auth.ROLE_LIST_REQUEST, auth.ROLE_LIST_RESPONSE, (_, call) => service(call).roleList()),
    unary("RoleDelete", ["/auth/role/delete"], auth.ROLE_DELETE_REQUEST, auth.ROLE_DELETE_RESPONSE, (request, call) =>
      service(call).roleDelete(request),
    ),
    unary(
      "RoleGrantPermission",
      ["/auth/role/grant"],
      auth.ROLE_GRANT_PERMISSION_REQUEST,
      auth.ROLE_GRANT_PERMISSION_RESPONSE,
      (request, call) => service(call).roleGrant(request),
    ),
    unary(
      "RoleRevokePermission",
      ["/auth/role/revoke"],
      auth.ROLE_REVOKE_PERMISSION_REQUEST,
      auth.ROLE_REVOKE_PERMISSION_RESPONSE,
      (request, call) => service(call).roleRevoke(request),
    ),
  ];
}

function lockMethods(deps: ServiceDeps): Method[] {
  const service = serviceOf(deps, (member) => new LockService(member, deps));
  return [
    waiting("Lock", "/lock/lock", recipe.LOCK_REQUEST, recipe.LOCK_RESPONSE, (request, call, cancellation) =>
      service(call).lock(request, cancellation),
    ),
    waiting("Unlock", "/lock/unlock", recipe.UNLOCK_REQUEST, recipe.UNLOCK_RESPONSE, (request, call) => service(call).unlock(request)),
  ];
}

function electionMethods(deps: ServiceDeps): Method[] {
  const service = serviceOf(deps, (member) => new ElectionService(member, deps));
  return [
    waiting("Campaign", "/election/campaign", recipe.CAMPAIGN_REQUEST, recipe.CAMPAIGN_RESPONSE, (request, call, cancellation) =>
      service(call).campaign(request, cancellation),
    ),
    waiting("Proclaim", "/election/proclaim", recipe.PROCLAIM_REQUEST, recipe.PROCLAIM_RESPONSE, (request, call) =>
      service(call).proclaim(request),
    ),
    waiting("Leader", "/election/leader", recipe.LEADER_REQUEST, recipe.LEADER_RESPONSE, (request, call) => service(call).leader(request)),
    erased({
      kind: "serverStream",
      name: "Observe",
      paths: ["/election/observe"],
      request: recipe.LEADER_REQUEST,
      reply: recipe.LEADER_RESPONSE,
      call: (request, call, cancellation) => service(call).observe(request, cancellation),
    }),
    waiting("Resign", "/election/resign", recipe.RESIGN_REQUEST, recipe.RESIGN_RESPONSE, (request, call) => service(call).resign(request)),
  ];
}

/**
 * Catches up, then runs a call with the caller's current permissions. This member may not know yet that authentication has been enabled,
 * and the state machine does not check commands such as a compaction.
 */
async function caughtUp<T>(call: Call, { member, authenticator }: ServiceDeps, run: (call: Call) => Promise<T>): Promise<T> {
  await member.readBarrier();
  return run({ ...call, member: authenticator.memberFor(call.credentials) });
}

/** The service for a call: a shared one, or one for the caller while authentication is on. */
function serviceOf<S>(deps: ServiceDeps, create: (member: Member) => S): (call: Call) => S {
  const shared = create(deps.member);
  return ({ member }) => (member === deps.member ? shared : create(member));
}

/** Like `serviceOf`. `known` first requires a user, and `admin` the role `root`, so that validation errors reveal nothing to others. */
function guardedServiceOf<S>(deps: ServiceDeps, create: (member: Member) => S): Record<"service" | "known" | "admin", (call: Call) => S> {
  const { member, authenticator } = deps;
  const service = serviceOf(deps, create);
  const known = (call: Call): S => {
    checkUser(member.store.auth, nameOf(authenticator.callerOf(call.credentials)));
    return service(call);
  };
  const admin = (call: Call): S => {
    checkAdmin(member, authenticator.callerOf(call.credentials));
    return service(call);
  };
  return { service, known, admin };
}

function unary<Request, Reply>(
  name: string,
  paths: readonly string[],
  request: MessageTable<Request>,
  reply: MessageTable<Reply>,
  call: UnaryMethod<Request, Reply>["call"],
): Method {
  return erased({ kind: "unary", name, paths, request, reply, call });
}

function waiting<Request, Reply>(
  name: string,
  path: string,
  request: MessageTable<Request>,
  reply: MessageTable<Reply>,
  call: WaitingMethod<Request, Reply>["call"],
): Method {
  return erased({ kind: "waiting", name, paths: [path], request, reply, call });
}

/** Drops the types of a method's messages. This is safe because requests are decoded with the method's own table. */
export function erased<Request, Reply>(
  method:
    | UnaryMethod<Request, Reply>
    | WaitingMethod<Request, Reply>
    | ServerStreamMethod<Request, Reply>
    | BidiStreamMethod<Request, Reply>,
): Method {
  return method as unknown as Method;
}
