/** Operations that grant roles in recipe terms: see core/tokens/role-entries.ts. Users, and ranges of keys, are managed through v3. */
import * as z from "zod";
import { errAbsent, errBadField, isReason } from "../../../errors.ts";
import { entryOfPermission, permissionOfEntry } from "../../../tokens/role-entries.ts";
import { parseNewEntry, textsOf } from "../../../tokens/entry.ts";
import { checkAdmin, checkUnscoped } from "../../../access/authorised-member.ts";
import { nameOf } from "../../../access/caller.ts";
import { checkGuard } from "../framework/guard-checks.ts";
import { type Call, operation } from "../framework/operation.ts";
import { json } from "../framework/reply.ts";
import { GROUPS } from "./operation-groups.ts";

type RoleCall = Pick<Call<{ readonly name: string }>, "params" | "caller" | "services" | "member">;

const ENTRIES_MAX = 100;

const params = z.object({ name: z.string().min(1).describe("Name of the role.") });
const body = z.strictObject({
  allow: z.array(z.string()).min(1).max(ENTRIES_MAX).describe("Entries `kind:name:verbs` as in tokens, such as `queues:shop-*:put`."),
});
const replies = {
  200: {
    description: "What the role allows in recipe terms. Its ranges of keys are not included.",
    schema: z.object({ allow: z.array(z.string()).describe("One entry for each verb.") }),
  },
};

const read = operation("GET", "/v1/roles/{name}", () => ({
  group: GROUPS.roles,
  summary: "Returns the entries that a role was granted. Requires that role, or the role `root`.",
  params,
  replies,
  handle: async (call) => {
    const { auth } = call.services.member.store;
    const { caller } = call;
    checkUnscoped(caller);
    await call.member.readBarrier();
    if (auth.user(nameOf(caller))?.roles.includes(call.params.name) !== true) checkAdmin(call.services.member, caller);
    return json(200, { allow: entriesOf(call) });
  },
}));

const add = operation("PUT", "/v1/roles/{name}", () => ({
  group: GROUPS.roles,
  summary: "Adds a role, unless it exists. Requires the role `root`.",
  params,
  replies,
  handle: async (call) => {
    await checkGuard(call);
    await call.member.propose({ kind: "auth", change: { op: "roleAdd", name: call.params.name } }).catch((error: unknown) => {
      if (!isReason(error, "roleExists")) throw error;
    });
    return json(200, { allow: entriesOf(call) });
  },
}));

const grant = operation("POST", "/v1/roles/{name}/grant", () => ({
  group: GROUPS.roles,
  summary: "Grants entries such as `queues:shop-*:put` to an existing role. Requires the role `root`.",
  description: "The verbs are granted one after the other. If the request fails, send it again.",
  params,
  body,
  replies,
  handle: async (call) => {
    const granted = await entriesToChange(call);
    for (const entry of wantedIn(call.body.allow).filter((one) => !granted.includes(one))) {
      await checkGuard(call);
      await call.member.propose({
        kind: "auth",
        change: { op: "roleGrant", name: call.params.name, permission: permissionOfEntry(entry) },
      });
      call.store.recordChange();
    }
    return json(200, { allow: entriesOf(call) });
  },
}));

const revoke = operation("POST", "/v1/roles/{name}/revoke", () => ({
  group: GROUPS.roles,
  summary: "Revokes entries from a role. Requires the role `root`.",
  description: "Returns 400 and changes nothing if one of them was not granted. Part of a name with `*` cannot be revoked.",
  params,
  body,
  replies,
  handle: async (call) => {
    const { name } = call.params;
    const granted = await entriesToChange(call);
    // An entry of a later release can be revoked too.
    const wanted = call.body.allow.flatMap((entry) => (granted.includes(entry) ? [entry] : wantedIn([entry])));
    const missing = wanted.find((entry) => !granted.includes(entry));
    if (missing !== undefined) throw errBadField("allow", `allow: ${JSON.stringify(missing)} is not granted to the role`);
    for (const entry of wanted) {
      const { key, end } = permissionOfEntry(entry);
      await checkGuard(call);
      await call.member.propose({ kind: "auth", change: { op: "roleRevoke", name, key, end } }).catch((error: unknown) => {
        if (!isReason(error, "permissionNotGranted")) throw error; // it was named twice, or another request was first
      });
      call.store.recordChange();
    }
    return json(200, { allow: entriesOf(call) });
  },
}));

/** @throws QuorateError badField */
function wantedIn(allow: readonly string[]): string[] {
  return [...new Set(allow.map(parseNewEntry).flatMap(textsOf))];
}

/** The current entries, for an administrator. @throws QuorateError permissionDenied, and as `entriesOf` */
async function entriesToChange(call: RoleCall): Promise<string[]> {
  const { caller } = call;
  await call.member.readBarrier();
  checkAdmin(call.services.member, caller);
  return entriesOf(call);
}

/** @throws QuorateError if the role does not exist */
function entriesOf({ params: { name }, services }: RoleCall): string[] {
  const role = services.member.store.auth.role(name);
  if (role === undefined) throw errAbsent(`the role ${JSON.stringify(name)}`, { name });
  return role.permissions.flatMap((permission) => entryOfPermission(permission) ?? []);
}

export const roleOperations = [read, add, grant, revoke] as const;
