/** Users, roles and scoped tokens. */
import { Roles } from "../parts/auth/roles.tsx";
import { Tabs } from "../parts/tabs.tsx";
import { Tokens } from "../parts/auth/tokens.tsx";
import { Users } from "../parts/auth/users.tsx";

const VIEWS = { users: "Users", roles: "Roles", tokens: "Tokens" } as const;
type View = keyof typeof VIEWS;

/** Paths: `access/users`, `access/roles`, `access/tokens`. */
export function Access({ rest }: { readonly rest: string }) {
  const shown: View = Object.hasOwn(VIEWS, rest) ? (rest as View) : "users";
  return (
    <>
      <Tabs label="View" current={shown} tabs={VIEWS} pathFor={(name) => `access/${name}`} />
      {shown === "users" && <Users />}
      {shown === "roles" && <Roles />}
      {shown === "tokens" && <Tokens />}
    </>
  );
}
