/** Takes instances of services out of traffic, and puts them back. */
import { segmentOf } from "../../../core/recipes/names.ts";
import type { InstanceId } from "../../../core/recipes/registry/maintenance.ts";
import type { ApiCall } from "../../api.ts";
import { Confirm } from "../action.tsx";
import { Name, inText } from "../name.tsx";
import { Paged } from "../paged.tsx";
import { Table } from "../table.tsx";

/** Called only on demand, because a key that was written by hand can have an invalid name. */
function callsFor({ name, id }: InstanceId): Readonly<Record<"start" | "end", ApiCall>> {
  const path = `/v1/services/${segmentOf(name)}/${segmentOf(id, "id")}`;
  return {
    start: { method: "PUT", path: `${path}/maintenance`, repeatable: true },
    end: { method: "DELETE", path: `${path}/maintenance`, repeatable: true },
  };
}

export function StartMaintenance(at: InstanceId) {
  const name = `${inText(at.name)}/${inText(at.id)}`;
  return (
    <Confirm
      trigger="Maintenance …"
      title={`Take ${name} out of traffic?`}
      label="Start maintenance"
      danger={false}
      call={() => callsFor(at).start}
      done={`${name} is in maintenance.`}
    >
      It is listed as draining until you end the maintenance, even if it restarts.
    </Confirm>
  );
}

export function EndMaintenance(at: InstanceId) {
  const name = `${inText(at.name)}/${inText(at.id)}`;
  return (
    <Confirm
      trigger="End maintenance …"
      title={`End the maintenance of ${name}?`}
      label="End maintenance"
      danger={false}
      call={() => callsFor(at).end}
      done={`${name} is no longer in maintenance.`}
    >
      It gets traffic whenever it is registered and healthy.
    </Confirm>
  );
}

/** The marks that no instance in the list shows. */
export function UnappliedMarks({ marks }: { readonly marks: readonly (InstanceId & { readonly isRegistered: boolean })[] }) {
  if (marks.length === 0) return null;
  return (
    <>
      <h2>Marked for maintenance</h2>
      <Paged items={marks} what="mark">
        {(shown) => (
          <Table label="Marked for maintenance" columns={["Service", "Instance", "State", { hidden: "Actions" }]}>
            {shown.map(({ name, id, isRegistered }) => (
              <tr key={JSON.stringify([name, id])} data-mark={`${name}/${id}`}>
                <td>
                  <Name text={name} />
                </td>
                <th scope="row" class="mono">
                  <Name text={id} />
                </th>
                <td>{isRegistered ? "Undone by a plain write. Start the maintenance again." : "Not registered"}</td>
                <td class="does">
                  <EndMaintenance name={name} id={id} />
                </td>
              </tr>
            ))}
          </Table>
        )}
      </Paged>
    </>
  );
}
