/** Users with their roles: add and remove users, change passwords, grant and revoke roles. */
import { useState } from "preact/hooks";
import { v3Write, v3Read, send } from "../../api.ts";
import { token } from "../../state.ts";
import { Action, AsCurl, Confirm } from "../action.tsx";
import { Failure, Nothing, insteadOf } from "../failure.tsx";
import { Choice, Field, Form } from "../form.tsx";
import { Name, inText } from "../name.tsx";
import { OpenDialog } from "../open-dialog.tsx";
import { AppLogins, ignoresPasswords, isOwnerRole } from "./logins.tsx";
import { permissionText } from "./permission.ts";
import { permissionsOf, rolesOf, unlessListChanged } from "./reads.ts";
import { usePoll } from "../poll.ts";
import { Table } from "../table.tsx";

const EVERY_MS = 3_000;
const USERS = v3Read("auth/user/list");

interface User {
  readonly name: string;
  readonly roles: readonly string[];
}

async function usersNow(signal: AbortSignal) {
  const [{ users = [] }, { roles = [] }, { enabled: isOn = false }] = await Promise.all([
    send<{ readonly users?: readonly string[] }>(USERS, signal),
    send<{ readonly roles?: readonly string[] }>(v3Read("auth/role/list"), signal),
    send<{ readonly enabled?: boolean }>(v3Read("auth/status"), signal),
  ]);
  const listed = await Promise.all(users.map(async (name): Promise<User> => ({ name, roles: await rolesOf(name, signal) })));
  const isApp = listed.some((user) => user.name === "root" && user.roles.some(isOwnerRole));
  return {
    isOn,
    users: listed,
    roles: roles.filter((role) => !isOwnerRole(role)),
    hasPasswords: !isApp || !(await ignoresPasswords(signal)),
  };
}

export function Users() {
  const [reloads, setReloads] = useState(0);
  const polled = usePoll(usersNow, EVERY_MS, "", reloads);
  const { value, error } = polled;
  if (value === undefined) return insteadOf(polled, "users");
  const reload = (): void => setReloads(reloads + 1);
  const { isOn } = value;
  return (
    <>
      {error !== undefined && <Failure error={error} />}
      {!isOn && (
        <p class="notice">
          {token.value === ""
            ? "Authentication is off: anyone who can reach the members has full access."
            : "Authentication is off here: only the administrators of the store have access, and these users cannot sign in."}{" "}
          To turn it on, add a user <code>root</code> and run <code>quorate auth enable</code>.
        </p>
      )}
      {!value.hasPasswords && <AppLogins />}
      <div class="bar">
        {value.hasPasswords && <AddUser onDone={reload} />}
        <AsCurl call={USERS} />
      </div>
      {value.users.length === 0 ? (
        <Nothing>There are no users yet.</Nothing>
      ) : (
        <Table label="Users" columns={["User", "Roles", { hidden: "Actions" }]}>
          {value.users.map((user) => (
            <tr key={user.name} data-user={user.name}>
              <th scope="row">
                <Name text={user.name} />
              </th>
              <td>
                <RolesOf user={user} isOn={isOn} onDone={reload} />
              </td>
              <td class="does">
                <GiveRole user={user} roles={value.roles} onDone={reload} />
                {value.hasPasswords && <NewPassword name={user.name} />}
                {!(isOn && user.name === "root") && (
                  <Confirm
                    trigger="Remove …"
                    title={`Remove ${inText(user.name)}?`}
                    label="Remove"
                    call={{
                      ...v3Write("auth/user/delete", { name: user.name }),
                      unless: unlessListChanged(`the roles of ${user.name}`, user.roles, () => rolesOf(user.name)),
                    }}
                    done={`Removed ${user.name}.`}
                    onDone={reload}
                  >
                    Roles: {user.roles.join(", ") || "none"}. All tokens of {user.name} become invalid immediately, including scoped tokens
                    given to others.{" "}
                    {user.name === "app" ? "If an app runs as this user" : "If an app runs on a token that this user has issued"}, the user
                    is not removed.
                  </Confirm>
                )}
              </td>
            </tr>
          ))}
        </Table>
      )}
    </>
  );
}

interface OfUser {
  readonly user: User;
  readonly onDone: () => void;
}

function RolesOf({ user: { name, roles }, isOn, onDone }: OfUser & { readonly isOn: boolean }) {
  const isFixed = (role: string): boolean => name === "root" && (isOwnerRole(role) || (isOn && role === "root"));
  if (roles.length === 0) return <span class="nothing">none</span>;
  return (
    <ul class="parts">
      {roles.map((role) => (
        <li key={role}>
          <Name text={role} />
          {!isFixed(role) && (
            <Confirm
              trigger="×"
              triggerName={`Revoke the role ${role} from ${name}`}
              title={`Revoke the role ${role} from ${name}?`}
              label="Revoke role"
              call={v3Write("auth/user/revoke", { name, role })}
              done={`Revoked the role ${role} from ${name}.`}
              onDone={onDone}
            >
              {name} loses all permissions that come only from this role.
            </Confirm>
          )}
        </li>
      ))}
    </ul>
  );
}

function AddUser({ onDone }: { readonly onDone: () => void }) {
  return (
    <OpenDialog trigger="Add user" title="Add a user" isMain>
      {(close) => (
        <UserForm
          onDone={() => {
            close();
            onDone();
          }}
        />
      )}
    </OpenDialog>
  );
}

/** Each form is a component within its dialog, so that nothing of a cancelled one, least of all a password, is there the next time. */
function UserForm({ onDone }: { readonly onDone: () => void }) {
  const [name, setName] = useState("");
  const [password, setPassword] = useState("");
  return (
    <Form>
      <Field label="Name" value={name} onInput={setName} />
      <Field label="Password" type="password" autocomplete="new-password" value={password} onInput={setPassword} />
      <div class="bar">
        <Action
          label="Add"
          call={v3Write("auth/user/add", { name, password })}
          done={`Added ${name}.`}
          disabled={name === "" || password === ""}
          onDone={onDone}
        />
      </div>
    </Form>
  );
}

function NewPassword({ name }: { readonly name: string }) {
  return (
    <OpenDialog trigger="Change password …" title={`Change the password of ${name}`}>
      {(close) => <PasswordForm name={name} onDone={close} />}
    </OpenDialog>
  );
}

function PasswordForm({ name, onDone }: { readonly name: string; readonly onDone: () => void }) {
  const [password, setPassword] = useState("");
  return (
    <Form>
      <p>This ends the sessions of {name}, and the tokens that they have created for themselves.</p>
      <Field label="New password" type="password" autocomplete="new-password" value={password} onInput={setPassword} />
      <div class="bar">
        <Action
          label="Change password"
          call={v3Write("auth/user/changepw", { name, password })}
          done={`Changed the password of ${name}.`}
          disabled={password === ""}
          onDone={onDone}
        />
      </div>
    </Form>
  );
}

function GiveRole({ user, roles, onDone }: OfUser & { readonly roles: readonly string[] }) {
  // The role root always exists, even if it is not in the list.
  const others = [...new Set([...roles, "root"])].filter((role) => !user.roles.includes(role));
  if (others.length === 0) return null;
  return (
    <OpenDialog trigger="Grant role …" title={`Grant a role to ${user.name}`}>
      {(close) => (
        <RoleForm
          user={user}
          others={others}
          onDone={() => {
            close();
            onDone();
          }}
        />
      )}
    </OpenDialog>
  );
}

/** What a role allows, as texts. */
async function allowedBy(role: string, signal?: AbortSignal): Promise<readonly string[]> {
  if (role === "") return [];
  return role === "root" ? ["full access"] : (await permissionsOf(role, signal)).map(permissionText);
}

function RoleForm({ user: { name }, others, onDone }: OfUser & { readonly others: readonly string[] }) {
  const [chosen, setChosen] = useState("");
  const role = others.includes(chosen) ? chosen : "";
  const { value: allowed, error } = usePoll((signal) => allowedBy(role, signal), Infinity, role);
  const unless = async (): Promise<string | undefined> => {
    if ((await rolesOf(name)).includes(role)) return `${name} already has this role`;
    return unlessListChanged(`the permissions of ${role}`, allowed ?? [], () => allowedBy(role))();
  };
  return (
    <Form>
      <Choice
        label="Role"
        value={role}
        options={{ "": "Choose …", ...Object.fromEntries(others.map((one) => [one, one])) }}
        onInput={setChosen}
      />
      {role !== "" && allowed !== undefined && <p>It allows: {allowed.join(", ") || "nothing yet"}.</p>}
      {error !== undefined && <Failure error={error} />}
      <div class="bar">
        <Action
          label="Grant"
          call={{ ...v3Write("auth/user/grant", { user: name, role }), unless }}
          done={`Granted the role ${role} to ${name}.`}
          disabled={role === "" || allowed === undefined}
          onDone={onDone}
        />
      </div>
    </Form>
  );
}
