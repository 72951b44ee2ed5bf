/** The expired instances of one service. */
import type { ExpiredService } from "../../../core/recipes/registry/expired-service.ts";
import { LABEL_TITLES } from "../../../core/recipes/registry/instance-labels.ts";
import { nameSegment } from "../../key-value.ts";
import { Link } from "../../router.tsx";
import { Confirm, unlessChanged } from "../action.tsx";
import { Excerpt } from "../excerpt.tsx";
import { Nothing } from "../failure.tsx";
import { Name, inText } from "../name.tsx";
import { Table } from "../table.tsx";
import { counted } from "../units.ts";
import { When } from "../when.tsx";
import { LabelCells } from "./label-cells.tsx";
import { forgetExpired, readServiceRecords } from "./service-history.ts";

function stateText(record: ExpiredService | undefined): string {
  if (record === undefined) return "without expired instances";
  const ids = record.instances.map(({ id }) => inText(id)).join(", ");
  return `listed with ${ids}${record.omitted > 0 ? ` and ${counted(record.omitted, "earlier one")}` : ""}`;
}

export function ExpiredTable({ of }: { readonly of: ExpiredService }) {
  const { service, instances, omitted } = of;
  const read = async () => (await readServiceRecords()).services.find((one) => one.service === service);
  return (
    <>
      <h2>{counted(instances.length + omitted, "instance has expired", "instances have expired")}</h2>
      <Table label="Expired instances" columns={["Expired", "Instance", "Address", ...LABEL_TITLES, "Last failure"]}>
        {instances.map(({ id, expiredAt, address, output, expected, inMaintenance, ...labels }) => (
          <tr key={id} data-expired={`${service}/${id}`}>
            <td>
              <When ms={expiredAt} />
            </td>
            <th scope="row" class="mono">
              <Name text={id} />
            </th>
            <td class="mono">
              <Name text={address} />
            </td>
            <LabelCells of={labels} />
            <td>
              <Excerpt
                text={output ?? (expected === true || inMaintenance === true ? "none, its end was expected" : "not renewed in time")}
              />
            </td>
          </tr>
        ))}
      </Table>
      {omitted > 0 && (
        <Nothing>
          and {counted(omitted, "earlier one")}. <Link to={`timeline/${nameSegment(service)}?kind=service`}>Show the timeline</Link>
        </Nothing>
      )}
      <div class="bar">
        <Confirm
          trigger="Remove expired instances …"
          title={`Remove the expired instances of ${inText(service)}?`}
          label="Remove"
          call={() => ({ ...forgetExpired(service), unless: unlessChanged(of, read, stateText) })}
          done={`Removed the expired instances of ${inText(service)}.`}
        >
          They are no longer listed, and callers stop using them. Registered instances stay.
        </Confirm>
      </div>
    </>
  );
}
