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
import { isOwnerRole } from "./logins.tsx";
import { token } from "../../state.ts";
import { PERMISSIONS, type Permission, permissionText } from "./permission.ts";
import { permissionsOf, unlessListChanged } from "./reads.ts";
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
  return Promise.all(roles.map(async (role) => ({ role, permissions: await permissionsOf(role, signal) })));
}

/** Stops a request unless the role still has these permissions. */
const unlessRoleChanged = ({ role, permissions }: Role): (() => Promise<string | undefined>) =>
  unlessListChanged(`the permissions of ${role}`, permissions.map(permissionText), async () =>
    (await permissionsOf(role)).map(permissionText),
  );

/** What a role does if that does not depend on its permissions. */
function meaningOf(role: string): string | undefined {
  if (isOwnerRole(role)) return "marks this namespace as an app, which the administrators of the default store manage";
  return role === "root" ? "full access" : undefined;
}

/** The role root stays while authentication is on. */
const isDeletable = (role: string): boolean => !isOwnerRole(role) && (role !== "root" || token.value === "");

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
              <td>{meaningOf(role) ?? <PermissionsOf role={role} permissions={permissions} onDone={reload} />}</td>
              <td class="does">
                {meaningOf(role) === undefined && <GrantPermission role={role} permissions={permissions} onDone={reload} />}
                {meaningOf(role) === undefined && <GrantRecipe role={role} onDone={reload} />}
                {isDeletable(role) && (
                  <Confirm
                    trigger="Delete …"
                    title={`Delete the role ${inText(role)}?`}
                    label="Delete"
                    call={{ ...v3Write("auth/role/delete", { role }), unless: unlessRoleChanged({ role, permissions }) }}
                    done={`Deleted the role ${role}.`}
                    onDone={reload}
                  >
                    All users with this role lose its permissions:{" "}
                    {role === "root" ? "full access" : permissions.map(permissionText).join(", ") || "none"}.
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

interface OfRole extends Role {
  readonly onDone: () => void;
}

function PermissionsOf({ role, permissions, onDone }: OfRole) {
  if (permissions.length === 0) return <span class="nothing">none</span>;
  return (
    <ul class="parts">
      {permissions.map((permission) => {
        const text = permissionText(permission);
        const { key = "", range_end = "" } = permission;
        return (
          <li key={`${key} ${range_end}`} class="mono">
            <Name text={text} />
            <Confirm
              trigger="×"
              triggerName={`Revoke ${text}`}
              title={`Revoke “${text}”?`}
              label="Revoke"
              call={{ ...v3Write("auth/role/revoke", { role, key, range_end }), unless: unlessRoleChanged({ role, permissions }) }}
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

function GrantPermission({ onDone, ...role }: OfRole) {
  return (
    <OpenDialog trigger="Grant …" title={`Grant a permission to ${role.role}`}>
      {(close) => (
        <PermissionForm
          {...role}
          onDone={() => {
            close();
            onDone();
          }}
        />
      )}
    </OpenDialog>
  );
}

function PermissionForm({ role, permissions, onDone }: OfRole) {
  const [chosen, setChosen] = useState<keyof typeof PERMISSIONS>("READ");
  const [reach, setReach] = useState<Reach>("prefix");
  const [key, setKey] = useState("");
  const range = rangeOf(reach, key);
  const isComplete = reach === "all" || key !== "";
  // A role has one permission for a range, which a grant replaces.
  const held = permissions.find((one) => one.key === range.key && one.range_end === range.range_end);
  const heldType = held && (held.permType ?? "READ");
  const perm = { ...range, permType: heldType === undefined || heldType === chosen ? chosen : "READWRITE" } as const;
  const isHeld = perm.permType === heldType;
  return (
    <Form>
      <Choice label="Permission" value={chosen} options={PERMISSIONS} onInput={(to) => setChosen(to as typeof chosen)} />
      <Choice label="Applies to" value={reach} options={REACHES} onInput={(to) => setReach(to as Reach)} />
      {reach !== "all" && <Field label="Key" mono value={key} onInput={setKey} hint="For example, app/config/" />}
      {isComplete && held !== undefined && (
        <p>
          The role already has “{permissionText(held)}”{isHeld ? "" : `, which becomes “${permissionText(perm)}”`}.
        </p>
      )}
      <div class="bar">
        <Action
          label="Grant"
          call={{ ...v3Write("auth/role/grant", { name: role, perm }), unless: unlessRoleChanged({ role, permissions }) }}
          done={`Granted “${permissionText(perm)}” to ${role}.`}
          disabled={!isComplete || isHeld}
          onDone={onDone}
        />
      </div>
    </Form>
  );
}

function GrantRecipe({ role, onDone }: Omit<OfRole, "permissions">) {
  return (
    <OpenDialog trigger="Allow recipe …" title={`Allow ${role} to use a recipe`}>
      {(close) => (
        <RecipeForm
          role={role}
          onDone={() => {
            close();
            onDone();
          }}
        />
      )}
    </OpenDialog>
  );
}

function RecipeForm({ role, onDone }: Omit<OfRole, "permissions">) {
  const { fields, entry } = useEntryFields("queues");
  return (
    <Form>
      {fields}
      <div class="bar">
        <Action
          label="Grant"
          call={{ method: "POST", path: `/v1/roles/${encodeURIComponent(role)}/grant`, body: { allow: [entry ?? ""] }, repeatable: true }}
          done={`The role ${role} allows “${entry}”.`}
          disabled={entry === undefined}
          onDone={onDone}
        />
      </div>
    </Form>
  );
}
