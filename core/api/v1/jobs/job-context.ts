/** The store for background work, which writes in the name of a user: while authentication is on, nobody else may write. */
import type { RecipeContext } from "../../../recipes/client-port.ts";
import { AuthorisedMember } from "../../auth/authorised-member.ts";
import { MemberStore } from "../../member-store.ts";
import type { V1Services } from "../framework/services.ts";

export function contextAs(services: V1Services, user: string): RecipeContext {
  return { store: new MemberStore(new AuthorisedMember(services.member, { user }), services), host: services.host };
}
