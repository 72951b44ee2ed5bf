/** Instances of services with their status and the time until the next heartbeat is due. */
import { useMemo, useState } from "preact/hooks";
import { ascii } from "../../core/bytes/bytes.ts";
import { segmentOf } from "../../core/recipes/names.ts";
import { LEFT } from "../../core/recipes/registry/registry.ts";
import { STATUSES, type ServiceStatus } from "../../core/recipes/registry/services.ts";
import { objectIn } from "../../core/recipes/stored.ts";
import { writeIfUnchanged } from "../api.ts";
import { base64Of, nameAt, nameSegment, keySegment } from "../key-value.ts";
import { Confirm } from "../parts/action.tsx";
import { Empty, Failure, Nothing, insteadOf } from "../parts/failure.tsx";
import { Filter } from "../parts/filter.tsx";
import { type Instance, instanceIn } from "../parts/recipes/instances.ts";
import { LeaseCountdown } from "../parts/keys/lease-countdown.tsx";
import { Name, inText } from "../parts/name.tsx";
import { Paged } from "../parts/paged.tsx";
import { Table } from "../parts/table.tsx";
import { counted } from "../parts/units.ts";
import { type StoredKey, useKeys } from "../parts/keys/use-keys.ts";
import { Link } from "../router.tsx";
import { markedBy } from "../../core/recipes/registry/maintenance.ts";
import { EndMaintenance, StartMaintenance, UnappliedMarks } from "../parts/recipes/maintenance.tsx";

const TONES: Readonly<Record<ServiceStatus, string>> = { passing: "good", warning: "warn", critical: "bad", draining: "" };

/** Paths: `services` and `services/NAME`. */
export function Services({ rest }: { readonly rest: string }) {
  const name = nameAt(rest);
  const [wanted, setWanted] = useState("");
  const polled = useKeys([name === "" ? "/quorate/services/" : `/quorate/services/${segmentOf(name)}/`]);
  const { value, error } = polled;
  const instances = useMemo(() => (value?.keys[0] ?? []).flatMap(instanceIn), [value]);
  const marks = useMemo(() => unappliedMarks(value?.keys[0] ?? [], instances), [value, instances]);
  if (value === undefined) return insteadOf(polled, "services");
  const found = instances.filter(({ service, id, status, address, zone }) =>
    [service, id, status, address, zone].some((text) => text.includes(wanted)),
  );
  return (
    <>
      {error !== undefined && <Failure error={error} />}
      {name !== "" && (
        <p class="path">
          <Link to="services">all services</Link>
          <strong>
            <Name text={name} />
          </strong>
        </p>
      )}
      {instances.length === 0 && (
        <Empty example={`quorate service register ${name || "web"} web-1 10.0.0.1 --port 8080`}>
          No instances are registered{name === "" ? "" : ` for ${inText(name)}`}.
        </Empty>
      )}
      {instances.length > 0 && (
        <Filter label="Name, status, address or zone" value={wanted} onInput={setWanted}>
          {STATUSES.map((status) => {
            const count = instances.filter((one) => one.status === status).length;
            const isWanted = wanted === status;
            return (
              count > 0 && (
                <button key={status} aria-pressed={isWanted} onClick={() => setWanted(isWanted ? "" : status)}>
                  <span class={`tag ${TONES[status]}`}>{count}</span> {status}
                </button>
              )
            );
          })}
        </Filter>
      )}
      {instances.length > 0 && found.length === 0 && <Nothing>No matches among {counted(instances.length, "instance")}.</Nothing>}
      {found.length > 0 && (
        <Paged items={found} what="instance">
          {(shown) => (
            <Table
              label="Instances"
              columns={["Status", "Service", "Instance", "Address", "Zone", "Version", "Expires in", { hidden: "Actions" }]}
            >
              {shown.map((one) => (
                <Row key={one.stored.key} instance={one} />
              ))}
            </Table>
          )}
        </Paged>
      )}
      <UnappliedMarks marks={marks} />
    </>
  );
}

function unappliedMarks(keys: readonly StoredKey[], instances: readonly Instance[]) {
  return keys.flatMap(({ key }) => {
    const mark = markedBy(key);
    if (mark === undefined) return [];
    const instance = instances.find(({ service, id }) => service === mark.name && id === mark.id);
    return instance?.inMaintenance === true ? [] : [{ ...mark, isRegistered: instance !== undefined }];
  });
}

function Row({ instance }: { readonly instance: Instance }) {
  const { stored, service, id, status, checked, address, zone, version, inMaintenance } = instance;
  return (
    <tr data-instance={`${service}/${id}`} data-status={status}>
      <td>
        <span class={`tag ${TONES[status]}`}>{status}</span>
        {inMaintenance && <small>in maintenance</small>}
        {checked !== undefined && checked.output !== "" && (
          <small>
            <Name text={checked.output} />
          </small>
        )}
      </td>
      <td>
        <Link to={`services/${nameSegment(service)}`}>
          <Name text={service} />
        </Link>
      </td>
      <th scope="row" class="mono">
        <Link to={`keys/key/${keySegment(stored.key)}`}>
          <Name text={id} />
        </Link>
      </th>
      <td class="mono">
        <Name text={address} />
      </td>
      <td>
        <Name text={zone} />
      </td>
      <td>
        <Name text={version} />
      </td>
      <td>{stored.lease === undefined ? "never" : <LeaseCountdown id={stored.lease} />}</td>
      <td class="does">
        {inMaintenance ? <EndMaintenance name={service} id={id} /> : <StartMaintenance name={service} id={id} />}
        <Remove instance={instance} />
      </td>
    </tr>
  );
}

/** The write that tells a removal from an expiry, after which callers may still use an instance. Plain keys have none. */
function leaveMarker({ key, value, lease }: StoredKey): object[] {
  const isPlainKey = lease === undefined || objectIn(value)?.["owner"] === undefined;
  if (isPlainKey) return [];
  const idAt = key.lastIndexOf("/") + 1;
  const markerKey = ascii(key.slice(0, idAt) + LEFT);
  return [{ request_put: { key: base64Of(markerKey), value: base64Of(ascii(key.slice(idAt))), lease } }];
}

/** Deletes only this instance, as it was shown. Its lease may have other keys. */
function Remove({ instance: { stored, service, id } }: { readonly instance: Instance }) {
  const [key, name] = [base64Of(stored.key), `${inText(service)}/${inText(id)}`];
  return (
    <Confirm
      trigger="Remove …"
      title={`Remove ${name}?`}
      label="Remove"
      call={writeIfUnchanged(key, stored.revision, ...leaveMarker(stored), { request_delete_range: { key } })}
      done={`Removed ${name}.`}
    >
      Clients no longer find this instance. If its process is still running, it registers again. To take a running instance out of traffic,
      use maintenance.
    </Confirm>
  );
}
