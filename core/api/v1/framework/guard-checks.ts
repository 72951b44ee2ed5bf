/** `Quorate-Guard` for operations whose writes do not pass through the guarded store of their call. */
import { EMPTY } from "../../../bytes/bytes.ts";
import type { RecipeContext } from "../../../recipes/client-port.ts";
import { txnOf } from "../../../recipes/requests.ts";
import { ROOT } from "../../../store/auth/auth-store.ts";
import { AuthorisedMember } from "../../../access/authorised-member.ts";
import { AuthoredMember } from "../../../access/authored-member.ts";
import { MemberStore } from "../../../local-store/member-store.ts";
import type { Member } from "../../../replica/member.ts";
import { conditionsOf } from "./conditions.ts";
import { GUARD, GuardedStore } from "./guarded-store.ts";
import type { Call } from "./operation.ts";

type GuardedCall = Pick<Call, "request" | "store" | "services" | "signal" | "caller" | "author">;

/**
 * Checks the guard of a request, if it has one, with the caller's permissions. It can be lost right afterwards, so rely on this alone only
 * for commands that cannot have a condition.
 * @throws QuorateError staleHolder, permissionDenied
 */
export async function checkGuard({ request, store, services, signal }: GuardedCall): Promise<void> {
  const guard = request.header(GUARD);
  if (guard === undefined) return;
  const { compares, failureReads, errorFor } = conditionsOf({ [GUARD]: guard }, EMPTY, () => services.member.time());
  const { succeeded, responses } = await store.txn(txnOf(compares, [], failureReads), { signal });
  if (!succeeded) throw errorFor(responses);
}

function rootFor({ services, request, caller, author = caller }: GuardedCall): Member {
  return new AuthoredMember(new AuthorisedMember(services.member, { user: ROOT }), request, author);
}

/** The store for writes that root makes on behalf of a caller. The history names the caller. */
export function rootContextFor(call: GuardedCall): RecipeContext {
  return { store: new MemberStore(rootFor(call), call.services), host: call.services.host };
}

/** Like `rootContextFor`, but the writes keep the caller's guard. @throws QuorateError as `checkGuard` does */
export async function guardedRootContext(call: GuardedCall): Promise<RecipeContext> {
  const { request, services } = call;
  const guard = request.header(GUARD);
  if (guard === undefined) return rootContextFor(call);
  // Otherwise root's comparison would tell the caller about a key that it may not read.
  await checkGuard(call);
  return { store: new GuardedStore(rootFor(call), services, guard), host: services.host };
}
