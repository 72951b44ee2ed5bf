/** Roles and their permissions, for a key, a prefix, a range or a recipe. */
import { useState } from "preact/hooks";
import { type Bytes, ZERO, prefixEnd } from "../../../core/bytes/bytes.ts";
import { utf8Encode } from "../../../core/bytes/utf8.ts";
import { v3Write, v3Read, send } from "../../api.ts";
import { base64Of } from "../../key-value.ts";
import { Action, AsCurl, Confirm } from "../action.tsx";
import { Failure, Nothing, insteadOf } from "../failure.tsx";
import { Choice, Field, Form } from "../form.tsx";
import { Name, inText } from "../name.tsx";
import { OpenDialog } from "../open-dialog.tsx";
import { useEntryFields } from "./entry-fields.tsx";
import { PERMISSIONS, type Permission, permissionText } from "./permission.ts";
import { usePoll } from "../poll.ts";
import { Table } from "../table.tsx";

const EVERY_MS = 3_000;
const ROLES = v3Read("auth/role/list");

interface Role {
  readonly role: string;
  readonly permissions: readonly Permission[];
}

async function rolesNow(signal: AbortSignal): Promise<readonly Role[]> {
  const { roles = [] } = await send<{ readonly roles?: readonly string[] }>(ROLES, signal);
  return Promise.all(
    roles.map(async (role) => ({
      role,
      permissions: (await send<{ readonly perm?: readonly Permission[] }>(v3Read("auth/role/get", { role }), signal)).perm ?? [],
    })),
  );
}

export function Roles() {
  const [reloads, setReloads] = useState(0);
  const polled = usePoll(rolesNow, EVERY_MS, "", reloads);
  const { value, error } = polled;
  if (value === undefined) return insteadOf(polled, "roles");
  const reload = (): void => setReloads(reloads + 1);
  return (
    <>
      {error !== undefined && <Failure error={error} />}
      <div class="bar">
        <AddRole onDone={reload} />
        <AsCurl call={ROLES} />
      </div>
      {value.length === 0 ? (
        <Nothing>There are no roles yet. The role root has full access. Other roles have the permissions that you grant.</Nothing>
      ) : (
        <Table label="Roles" columns={["Role", "Permissions", { hidden: "Actions" }]}>
          {value.map(({ role, permissions }) => (
            <tr key={role} data-role-name={role}>
              <th scope="row">
                <Name text={role} />
              </th>
              <td>{role === "root" ? "full access" : <PermissionsOf role={role} permissions={permissions} onDone={reload} />}</td>
              <td class="does">
                {role !== "root" && <GrantPermission role={role} onDone={reload} />}
                {role !== "root" && <GrantRecipe role={role} onDone={reload} />}
                <Confirm
                  trigger="Delete …"
                  title={`Delete the role ${inText(role)}?`}
                  label="Delete"
                  call={v3Write("auth/role/delete", { role })}
                  done={`Deleted the role ${role}.`}
                  onDone={reload}
                >
                  All users with this role lose its permissions.
                </Confirm>
              </td>
            </tr>
          ))}
        </Table>
      )}
    </>
  );
}

interface OfRole {
  readonly role: string;
  readonly onDone: () => void;
}

function PermissionsOf({ role, permissions, onDone }: OfRole & Pick<Role, "permissions">) {
  if (permissions.length === 0) return <span class="nothing">none</span>;
  return (
    <ul class="parts">
      {permissions.map((permission) => {
        const text = permissionText(permission);
        const { key = "", range_end = "" } = permission;
        return (
          <li key={text} class="mono">
            <Name text={text} />
            <Confirm
              trigger="×"
              triggerName={`Revoke ${text}`}
              title={`Revoke “${text}”?`}
              label="Revoke"
              call={v3Write("auth/role/revoke", { role, key, range_end })}
              done={`Revoked “${text}” from ${role}.`}
              onDone={onDone}
            >
              All users with the role {role} lose this permission immediately.
            </Confirm>
          </li>
        );
      })}
    </ul>
  );
}

function AddRole({ onDone }: { readonly onDone: () => void }) {
  const [name, setName] = useState("");
  return (
    <OpenDialog trigger="Add role" title="Add a role" isMain>
      {(close) => (
        <Form>
          <Field label="Name" value={name} onInput={setName} hint="Grant permissions after you have added the role." />
          <div class="bar">
            <Action
              label="Add"
              call={v3Write("auth/role/add", { name })}
              done={`Added the role ${name}.`}
              disabled={name === ""}
              onDone={() => {
                setName("");
                close();
                onDone();
              }}
            />
          </div>
        </Form>
      )}
    </OpenDialog>
  );
}

const REACHES = { prefix: "keys with this prefix", key: "only this key", all: "all keys" } as const;
type Reach = keyof typeof REACHES;

function rangeOf(reach: Reach, text: string): Pick<Permission, "key" | "range_end"> {
  const key = utf8Encode(text);
  if (reach === "all" || (reach === "prefix" && key === "")) return { key: base64Of(ZERO), range_end: base64Of(ZERO) };
  return reach === "key" ? { key: base64Of(key) } : { key: base64Of(key), range_end: base64Of(prefixEnd(key as Bytes)) };
}

function GrantPermission({ role, onDone }: OfRole) {
  const [permType, setType] = useState<keyof typeof PERMISSIONS>("READ");
  const [reach, setReach] = useState<Reach>("prefix");
  const [key, setKey] = useState("");
  const perm = { permType, ...rangeOf(reach, key) };
  return (
    <OpenDialog trigger="Grant …" title={`Grant a permission to ${role}`}>
      {(close) => (
        <Form>
          <Choice label="Permission" value={permType} options={PERMISSIONS} onInput={(to) => setType(to as typeof permType)} />
          <Choice label="Applies to" value={reach} options={REACHES} onInput={(to) => setReach(to as Reach)} />
          {reach !== "all" && <Field label="Key" mono value={key} onInput={setKey} hint="For example, app/config/" />}
          <div class="bar">
            <Action
              label="Grant"
              call={v3Write("auth/role/grant", { name: role, perm })}
              done={`Granted “${permissionText(perm)}” to ${role}.`}
              disabled={reach !== "all" && key === ""}
              onDone={() => {
                setKey("");
                close();
                onDone();
              }}
            />
          </div>
        </Form>
      )}
    </OpenDialog>
  );
}

function GrantRecipe({ role, onDone }: OfRole) {
  const { fields, entry, clear } = useEntryFields("queues");
  return (
    <OpenDialog trigger="Allow recipe …" title={`Allow ${role} to use a recipe`}>
      {(close) => (
        <Form>
          {fields}
          <div class="bar">
            <Action
              label="Grant"
              call={{
                method: "POST",
                path: `/v1/roles/${encodeURIComponent(role)}/grant`,
                body: { allow: [entry ?? ""] },
                repeatable: true,
              }}
              done={`Granted “${entry}” to ${role}.`}
              disabled={entry === undefined}
              onDone={() => {
                clear();
                close();
                onDone();
              }}
            />
          </div>
        </Form>
      )}
    </OpenDialog>
  );
}
