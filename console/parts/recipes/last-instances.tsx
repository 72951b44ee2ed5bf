/** The instances that a service had last, as far as the history reaches. */
import { nameSegment } from "../../key-value.ts";
import { Link } from "../../router.tsx";
import { Nothing } from "../failure.tsx";
import { Name } from "../name.tsx";
import { Paged } from "../paged.tsx";
import { Table } from "../table.tsx";
import { When } from "../when.tsx";
import { useServiceEvents } from "./service-history.ts";

const ROWS = 10;

interface LastInstancesProps {
  /** A service without a registered instance. */
  readonly name: string;
  /** The IDs of those that have expired. They have a table of their own. */
  readonly expired: readonly string[];
}

export function LastInstances({ name, expired }: LastInstancesProps) {
  const seen = new Set(expired);
  const lastEvents = (useServiceEvents(name) ?? []).filter(({ instance }) => {
    if (instance === undefined || seen.has(instance)) return false;
    seen.add(instance);
    return true;
  });
  if (lastEvents.length === 0) return null;
  return (
    <>
      <h2>Last instances</h2>
      <Paged items={lastEvents} what="instance" rows={ROWS}>
        {(shown) => (
          <Table label="Last instances" columns={["Gone", "Instance", "How"]}>
            {shown.map(({ instance = "", time, failure }) => (
              <tr key={instance} data-gone={instance}>
                <td>
                  <When ms={time} />
                </td>
                <th scope="row" class="mono">
                  <Name text={instance} />
                </th>
                <td>
                  <Name text={failure ?? "deregistered"} />
                </td>
              </tr>
            ))}
          </Table>
        )}
      </Paged>
      <Nothing>
        Earlier events are in the <Link to={`timeline/${nameSegment(name)}?kind=service`}>timeline</Link>.
      </Nothing>
    </>
  );
}
