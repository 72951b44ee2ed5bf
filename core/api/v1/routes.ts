/** The routes and WebSockets of the v1 API. */
import { errInternal, isQuorateError } from "../../errors.ts";
import type { ApiReply, ApiRequest, Handler, Route } from "../http/exchange.ts";
import { notFoundPage } from "../http/pages.ts";
import type { SocketRoutes } from "../http/pipeline.ts";
import { nameOf } from "../../access/caller.ts";
import { checkUser } from "../../access/before-proposing.ts";
import { resolveCaller } from "./framework/callers.ts";
import { Dispatcher, routerOf } from "./framework/dispatch.ts";
import { RequestFields } from "./framework/request-fields.ts";
import { wantsEarlyHeaders, withEarlyHeaders } from "./framework/early-headers.ts";
import { MemberStore } from "../../local-store/member-store.ts";
import { description } from "./framework/description.ts";
import { OPERATIONS } from "./operations.ts";
import { problemReply, withCredentialsDetail } from "../http/problem.ts";
import { type WatchParams, type Watching, checkWatch, watchOperation } from "./operations/watch.ts";
import { type PersistedWatch, WatchSocket } from "./operations/watch-socket.ts";
import type { TextSocket } from "../http/text-socket.ts";
import { type V1Deps, v1Services } from "./framework/services.ts";

const router = routerOf([...OPERATIONS, description]);

/** The entries of v1 in the route table. Their paths are the labels of its request metrics. */
export function v1Routes(deps: V1Deps): Route[] {
  const services = v1Services(deps);
  const dispatcher = new Dispatcher(services, router);
  const handle: Handler = (request) =>
    wantsEarlyHeaders(request) ? withEarlyHeaders(services, request, async () => dispatcher.handle(request)) : dispatcher.handle(request);
  const pathOf: Route["pathOf"] = (request) => dispatcher.pathOf(request);
  const appliesCondition: Route["appliesCondition"] = (header, request) => dispatcher.appliesCondition(header, request);
  return [
    { method: "*", path: "/v1", kind: "unary", handle, pathOf },
    { method: "*", path: "/v1/*", kind: "unary", handle, pathOf, appliesCondition },
    { method: "POST", path: "/v3/discovery:endpoints", kind: "unary", handle, pathOf }, // where Envoy looks for it
    // The path of etcd's first API. Clients that still use it get the same response as from every later etcd.
    { method: "*", path: "/v1/keys/*", kind: "unary", handle: notFoundPage },
  ];
}

/** Serves WebSockets, for hosts that support them. */
export interface V1Sockets extends SocketRoutes {
  /** Like `open`, for a socket that was open before the member was suspended. @param request contains the credentials of the client */
  resume(request: ApiRequest, watches: readonly PersistedWatch[]): Promise<((socket: TextSocket) => void) | ApiReply>;
}

/** Returns the WebSockets of the v1 API. */
export function v1Sockets(deps: V1Deps): V1Sockets {
  const services = v1Services(deps);
  const watchingOf = async (request: ApiRequest): Promise<Watching & { readonly isLink: boolean }> => {
    const { member, caller } = await resolveCaller(services, request);
    // Each watch is checked by itself. Without a user, none would be allowed.
    checkUser(services.member.store.auth, nameOf(caller));
    return { member, store: new MemberStore(member, services), isLink: caller.scope?.isForOneRequest === true };
  };
  const orRefusal = async <T>(request: ApiRequest, made: () => Promise<T>): Promise<T | ApiReply> => {
    try {
      return await made();
    } catch (error) {
      const known = isQuorateError(error) ? error : undefined;
      if (known === undefined) services.onInternalError(error, request.source);
      return problemReply(withCredentialsDetail(known ?? errInternal(), request));
    }
  };
  return {
    isAt: (path) => path === watchOperation.path,
    open: (request) =>
      orRefusal(request, async () => {
        const params = new RequestFields(watchOperation.build()).query(request) as WatchParams;
        const first = [params.key, params.prefix, params.from].every((one) => one === undefined) ? undefined : params;
        const watching = await watchingOf(request);
        if (first !== undefined) checkWatch(watching, first);
        return (socket) => new WatchSocket(socket, watching, services, watching.isLink).run(first);
      }),
    resume: (request, watches) =>
      orRefusal(request, async () => {
        const watching = await watchingOf(request);
        for (const { asked: params } of watches) checkWatch(watching, params);
        return (socket) => new WatchSocket(socket, watching, services, watching.isLink).resume(watches);
      }),
  };
}
