/** The store for background jobs. They write as a user, because anonymous writes are refused while authentication is on. */
import type { RecipeContext } from "../../../recipes/client-port.ts";
import { AuthorisedMember } from "../../auth/authorised-member.ts";
import { MemberStore } from "../../member-store.ts";
import type { V1Services } from "../framework/services.ts";

export function contextAs(services: V1Services, user: string): RecipeContext {
  return { store: new MemberStore(new AuthorisedMember(services.member, { user }), services), host: services.host };
}
