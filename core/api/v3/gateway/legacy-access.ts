/**
 * How etcd 3.4's JSON gateway treats callers without the required permissions. gRPC behaves like etcd 3.7.
 *
 * - Maintenance errors lose their status codes. In 3.7, clients use the codes to know, for example, that they must sign in again.
 * - Any caller may request the status, as probes do, and leases. 3.4 also shows leases with keys that the caller may not read;
 *   here these are omitted instead of failing the request.
 */
import { QuorateError, isQuorateError } from "../../../errors.ts";
import type { Call, Method, Service } from "../services/services.ts";

const SERVICE = "etcdserverpb.Maintenance";
const REFUSALS: ReadonlySet<string> = new Set(["permissionDenied", "invalidAuthToken", "userEmpty"]);

function withoutCode(error: unknown): never {
  if (!isQuorateError(error) || !REFUSALS.has(error.reason)) throw error;
  throw new QuorateError("unknown", error.reason, error.message.replace("etcdserver:", "auth:"));
}

/** Methods that require more permissions in later releases. */
const OPEN_IN_3_4: ReadonlySet<string> = new Set(["Status", "LeaseTimeToLive", "LeaseLeases"]);

/** The methods of a service as the JSON gateway of etcd 3.4 calls them. */
export function methodsOfGateway({ name, methods }: Service): readonly Method[] {
  const known = methods.map((method) => (OPEN_IN_3_4.has(method.name) ? asRelease34(method) : method));
  // etcd 3.4 lets any caller move the leader, so it has no format for this error.
  return name === SERVICE ? known.map((method) => (method.name === "MoveLeader" ? method : withoutCodes(method))) : known;
}

function asRelease34(method: Method): Method {
  if (method.kind !== "unary") return method;
  return { ...method, call: (request: unknown, call: Call) => method.call(request, { ...call, release: "3.4" }) };
}

function withoutCodes(method: Method): Method {
  if (method.kind === "unary") return { ...method, call: (request: unknown, call: Call) => stripCodes(() => method.call(request, call)) };
  if (method.kind !== "serverStream") return method;
  return { ...method, call: (...args: Parameters<typeof method.call>) => stripCodes(() => method.call(...args)) };
}

function stripCodes<T>(call: () => T): T {
  try {
    const result = call();
    return result instanceof Promise ? (result.catch(withoutCode) as T) : result;
  } catch (error) {
    return withoutCode(error);
  }
}
