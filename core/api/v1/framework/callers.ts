/** Determines who has sent a v1 request. */
import type { Bytes } from "../../../bytes/bytes.ts";
import type { Eventually } from "../../../flow/eventually.ts";
import { keysUnder } from "../../../recipes/requests.ts";
import { commonOf, entryPermits } from "../../../tokens/entry.ts";
import { hasPassword } from "../../../access/authenticator.ts";
import type { Caller, ResolvedCaller } from "../../../access/caller.ts";
import type { ApiRequest } from "../../http/exchange.ts";
import type { Call } from "./operation.ts";
import { RequestCredentials } from "./request-credentials.ts";
import type { V1Services } from "./services.ts";

/**
 * Whether the caller may manage a recipe, for operations that key permissions cannot distinguish. Callers whose token or role names the
 * recipe without the verb `manage` may not.
 * @param prefix the key prefix of the named resource
 */
export async function manages(call: Pick<Call, "caller" | "services">, prefix: Bytes): Promise<boolean> {
  const { member } = call.services;
  const keys = keysUnder(prefix);
  if (call.caller.scope?.permits("manage", keys) === false) return false;
  if (member.store.auth.permits(call.caller.user ?? "", "manage", keys)) return true;
  await member.readBarrier(); // the role may just have been granted
  return managesLocally(call, prefix);
}

/** Like `manages`, by the roles that this member knows. */
export function managesLocally({ caller, services }: Pick<Call, "caller" | "services">, prefix: Bytes): boolean {
  const { auth } = services.member.store;
  const [user, keys] = [caller.user ?? "", keysUnder(prefix)];
  if (caller.scope?.permits("manage", keys) === false) return false;
  // Ranges that cover only some of the keys decide by themselves.
  return auth.permits(user, "manage", keys) || !auth.entriesOf(user).some((entry) => entryPermits(entry, "read", commonOf(keys)));
}

/**
 * Authenticates a request. Its member checks permissions also if authentication is enabled while the request lasts.
 * @throws QuorateError invalidAuthToken, userEmpty
 */
export function resolveCaller({ authenticator }: Pick<V1Services, "authenticator">, request: ApiRequest): Eventually<ResolvedCaller> {
  return authenticator.resolveCaller(new RequestCredentials(request));
}

/**
 * Like `Call.caller`, but checks a password even while authentication is off. Tokens and idempotency keys need that, because they must
 * still belong to their user once it is on.
 */
export function identifyCaller({ caller, request, services }: Pick<Call, "caller" | "request" | "services">): Eventually<Caller> {
  if (services.member.store.auth.enabled) return caller;
  const credentials = new RequestCredentials(request);
  return hasPassword(credentials) ? services.authenticator.basicCaller(credentials) : caller;
}
