/**
 * What the JSON gateway of etcd 3.4 answers callers without the necessary rights. gRPC answers as etcd 3.7.
 *
 * - The maintenance service refuses them with errors that lose their codes on the way. By those of 3.7, clients know, for example, that they
 *   have to sign in again.
 * - Everybody may ask for the status, as probes do, and for leases. Those with keys that the caller may not read are left out, since 3.4 also
 *   shows them.
 */
import { QuorateError, isQuorateError } from "../../../errors.ts";
import type { Call, Method, Service } from "../services/services.ts";

const SERVICE = "etcdserverpb.Maintenance";
const REFUSALS: ReadonlySet<string> = new Set(["permissionDenied", "invalidAuthToken", "userEmpty"]);

function withoutCode(error: unknown): never {
  if (!isQuorateError(error) || !REFUSALS.has(error.reason)) throw error;
  throw new QuorateError("unknown", error.reason, error.message.replace("etcdserver:", "auth:"));
}

/** Methods that ask for more rights since. */
const ONCE_OPEN: ReadonlySet<string> = new Set(["Status", "LeaseTimeToLive", "LeaseLeases"]);

/** The methods of a service as the JSON gateway of etcd 3.4 calls them. */
export function methodsOfGateway({ name, methods }: Service): readonly Method[] {
  const known = methods.map((method) => (ONCE_OPEN.has(method.name) ? asBefore(method) : method));
  // etcd 3.4 lets everybody move the leader, so it has no form for this refusal.
  return name === SERVICE ? known.map((method) => (method.name === "MoveLeader" ? method : withPlainRefusals(method))) : known;
}

function asBefore(method: Method): Method {
  if (method.kind !== "unary") return method;
  return { ...method, call: (request: unknown, call: Call) => method.call(request, { ...call, release: "3.4" }) };
}

function withPlainRefusals(method: Method): Method {
  if (method.kind === "unary") return { ...method, call: (request: unknown, call: Call) => plainly(() => method.call(request, call)) };
  if (method.kind !== "serverStream") return method;
  return { ...method, call: (...given: Parameters<typeof method.call>) => plainly(() => method.call(...given)) };
}

function plainly<T>(call: () => T): T {
  try {
    const answer = call();
    return answer instanceof Promise ? (answer.catch(withoutCode) as T) : answer;
  } catch (error) {
    return withoutCode(error);
  }
}
