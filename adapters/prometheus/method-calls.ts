/**
 * Calls of the methods of v3, as etcd counts them: its JSON gateway is a client of its own gRPC server, so that a unary call through it is one of
 * gRPC too. Streams through the gateway are left out, since their end is not known here.
 */
import type { RouteTable, TableRoute } from "../../core/api/http/route-table.ts";
import type { MethodCounts } from "../grpc/served-method.ts";
import { OK } from "../grpc/grpc-status.ts";

export interface MethodCalls {
  readonly started: number;
  /** Number of messages in each direction. */
  readonly received: number;
  readonly sent: number;
  /** Ended calls by status code. */
  readonly handled: ReadonlyMap<number, number>;
}

/** The routes of a method in the JSON gateway. */
export function routesOf({ paths }: Pick<MethodCounts, "paths">, table: RouteTable): TableRoute[] {
  const known = paths.flatMap((path) => [`/v3${path}`, `/v3beta${path}`]);
  return table.all().filter(({ path }) => known.includes(path));
}

export function callsOf(method: MethodCounts, table: RouteTable): MethodCalls {
  const { type, messages, started } = method;
  if (type !== "unary") return { started, received: messages?.received ?? 0, sent: messages?.sent ?? 0, handled: method.handled };
  const handled = new Map(method.handled);
  let all = started;
  const add = (code: number, calls: number): void => {
    all += calls;
    handled.set(code, (handled.get(code) ?? 0) + calls);
  };
  for (const { replies, codes } of routesOf(method, table)) {
    add(OK, replies.get(200) ?? 0);
    for (const [code, calls] of codes) add(code, calls);
  }
  // etcd also counts the empty message of a call that failed.
  return { started: all, received: all, sent: [...handled.values()].reduce((sum, calls) => sum + calls, 0), handled };
}
