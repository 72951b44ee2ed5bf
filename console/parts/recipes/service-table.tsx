/** One row for each service, first those that are down. */
import { useState } from "preact/hooks";
import { nameSegment } from "../../key-value.ts";
import { Link } from "../../router.tsx";
import { Nothing } from "../failure.tsx";
import { Filter, FilterButton } from "../filter.tsx";
import { Name } from "../name.tsx";
import { Paged } from "../paged.tsx";
import { type Column, Table } from "../table.tsx";
import { counted } from "../units.ts";
import { When } from "../when.tsx";
import { DismissExpired } from "./dismiss-expired.tsx";
import { mentions } from "./instances.ts";
import { SERVICE_STATES, type ServiceHealth, type ServiceState } from "./service-health.ts";

const TONES: Readonly<Record<ServiceState, string>> = {
  down: "bad",
  unusable: "warn",
  degraded: "warn",
  "out of traffic": "warn",
  expired: "warn",
  healthy: "good",
  ended: "",
  retired: "",
};
const COLUMNS: readonly Column[] = [
  "State",
  "Service",
  "Since",
  { number: "Passing" },
  { number: "Failing" },
  { number: "Draining" },
  { number: "Expired" },
  "Versions",
];
/** Versions that a row names. */
const VERSIONS_MAX = 3;

export function StateTag({ state }: { readonly state: ServiceState }) {
  return <span class={`tag ${TONES[state]}`}>{state}</span>;
}

export function ServiceTable({ services }: { readonly services: readonly ServiceHealth[] }) {
  const [wanted, setWanted] = useState("");
  const isState = SERVICE_STATES.some((state) => state === wanted);
  const found = services.filter(({ name, state, instances }) =>
    isState ? state === wanted || name === wanted : name.includes(wanted) || instances.some((one) => mentions(one, wanted)),
  );
  return (
    <>
      <Filter label="Service, instance, address or zone" value={wanted} onInput={setWanted}>
        {SERVICE_STATES.map((state) => {
          const count = services.filter((one) => one.state === state).length;
          return <FilterButton key={state} text={state} count={count} tone={TONES[state]} value={wanted} onInput={setWanted} />;
        })}
        <DismissExpired names={found.filter((one) => one.isDismissible).map(({ name }) => name)} />
      </Filter>
      {found.length === 0 && <Nothing>No matches among {counted(services.length, "service")}.</Nothing>}
      {found.length > 0 && (
        <Paged items={found} what="service">
          {(shown) => (
            <Table label="Services" columns={COLUMNS}>
              {shown.map((one) => (
                <Row key={one.name} of={one} />
              ))}
            </Table>
          )}
        </Paged>
      )}
    </>
  );
}

function Row({ of: { name, state, since, min, counts, instances } }: { readonly of: ServiceHealth }) {
  const versions = [...new Set(instances.map(({ version }) => version))].filter((version) => version !== "").toSorted();
  const more = versions.length > VERSIONS_MAX ? ` and ${versions.length - VERSIONS_MAX} more` : "";
  const tone = state === "down" ? "bad" : "warn";
  return (
    <tr data-service={name} data-state={state}>
      <td>
        <StateTag state={state} />
      </td>
      <th scope="row">
        <Link to={`services/${nameSegment(name)}`}>
          <Name text={name} />
        </Link>{" "}
        {min !== undefined && <span class="tag">{min === 1 ? "required" : `${min} required`}</span>}
      </th>
      <td>{since !== undefined && <When ms={since} />}</td>
      <Count count={counts.passing} />
      <Count count={counts.critical + counts.warning} tone={tone} />
      <Count count={counts.draining} />
      <Count count={counts.expired} tone={state === "ended" ? "" : tone} />
      <td>
        <Name text={versions.slice(0, VERSIONS_MAX).join(", ") + more} />
      </td>
    </tr>
  );
}

function Count({ count, tone }: { readonly count: number; readonly tone?: string }) {
  const style = count === 0 ? "nothing" : tone && `tag ${tone}`;
  return (
    <td class="number">
      <span class={style}>{count.toLocaleString("en")}</span>
    </td>
  );
}
