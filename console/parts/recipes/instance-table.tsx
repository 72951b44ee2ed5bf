/** The registered instances of one service. */
import { useMemo, useState } from "preact/hooks";
import { ascii } from "../../../core/bytes/bytes.ts";
import { LABEL_TITLES } from "../../../core/recipes/registry/instance-labels.ts";
import { LEFT } from "../../../core/recipes/registry/registry.ts";
import { STATUSES, type ServiceStatus } from "../../../core/recipes/registry/services.ts";
import { objectIn } from "../../../core/recipes/stored.ts";
import { base64Of, keySegment } from "../../key-value.ts";
import { Link } from "../../router.tsx";
import { Confirm } from "../action.tsx";
import { Excerpt } from "../excerpt.tsx";
import { Nothing } from "../failure.tsx";
import { Filter, FilterButton } from "../filter.tsx";
import { LeaseCountdown } from "../keys/lease-countdown.tsx";
import type { StoredKey } from "../keys/use-keys.ts";
import { Name, inText } from "../name.tsx";
import { Paged } from "../paged.tsx";
import { type Column, Table } from "../table.tsx";
import { counted } from "../units.ts";
import { When } from "../when.tsx";
import { type Instance, instanceIn, mentions } from "./instances.ts";
import { LabelCells } from "./label-cells.tsx";
import { EndMaintenance, StartMaintenance } from "./maintenance.tsx";
import { sharesOf } from "./service-health.ts";
import { type PastFailure, useFailures } from "./service-history.ts";
import { writeIfSame } from "./write-if-same.ts";

const TONES: Readonly<Record<ServiceStatus, string>> = { passing: "good", warning: "warn", critical: "bad", draining: "" };
/** Failing instances come first. */
const RANKS: Readonly<Record<ServiceStatus, number>> = { critical: 0, warning: 1, draining: 2, passing: 3 };
const COLUMNS: readonly Column[] = [
  "Status",
  "Instance",
  "Address",
  ...LABEL_TITLES,
  { number: "Traffic" },
  "Last failure",
  { hidden: "Actions" },
];
const PERCENT = new Intl.NumberFormat("en", { style: "percent", maximumSignificantDigits: 2 });

export function InstanceTable({ name, instances }: { readonly name: string; readonly instances: readonly Instance[] }) {
  const [wanted, setWanted] = useState("");
  const shares = useMemo(() => sharesOf(instances), [instances]);
  const failures = useFailures(name);
  const found = instances.filter((one) => mentions(one, wanted)).toSorted((a, b) => RANKS[a.status] - RANKS[b.status]);
  return (
    <>
      <Filter label="ID, status, address, zone or version" value={wanted} onInput={setWanted}>
        {STATUSES.map((status) => {
          const count = instances.filter((one) => one.status === status).length;
          return <FilterButton key={status} text={status} count={count} tone={TONES[status]} value={wanted} onInput={setWanted} />;
        })}
      </Filter>
      {found.length === 0 && <Nothing>No matches among {counted(instances.length, "instance")}.</Nothing>}
      {found.length > 0 && (
        <Paged items={found} what="instance">
          {(shown) => (
            <Table label="Instances" columns={COLUMNS}>
              {shown.map((one) => (
                <Row key={one.stored.key} instance={one} share={shares.get(one) ?? 0} failed={failures.get(one.id)} />
              ))}
            </Table>
          )}
        </Paged>
      )}
    </>
  );
}

interface RowProps {
  readonly instance: Instance;
  readonly share: number;
  readonly failed: PastFailure | undefined;
}

function Row({ instance, share, failed }: RowProps) {
  const { stored, service, id, status, checked, address, inMaintenance } = instance;
  const reason = checked?.output || failed?.failure;
  return (
    <tr data-instance={`${service}/${id}`} data-status={status}>
      <td>
        <span class={`tag ${TONES[status]}`}>{status}</span>
        {inMaintenance && <small>in maintenance</small>}
      </td>
      <th scope="row" class="mono">
        <Link to={`keys/key/${keySegment(stored.key)}`}>
          <Name text={id} />
        </Link>
      </th>
      <td>
        <span class="mono">
          <Name text={address} />
        </span>
        <small>{stored.lease === undefined ? "does not expire" : <LeaseCountdown id={stored.lease} isLabelled />}</small>
      </td>
      <LabelCells of={instance} />
      <td class="number">{PERCENT.format(share)}</td>
      <td>
        {reason !== undefined && <Excerpt text={reason} />}
        {failed !== undefined && failed.failure === reason && (
          <small>
            <When ms={failed.time} />
          </small>
        )}
      </td>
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

function stateText(stored: StoredKey): string {
  const [instance] = instanceIn(stored);
  return instance === undefined ? "not an instance" : `${instance.status} at ${inText(instance.address)}`;
}

/** Deletes only this instance, as it was shown. Its lease may have other keys. */
function Remove({ instance: { stored, service, id } }: { readonly instance: Instance }) {
  const [key, name] = [base64Of(stored.key), `${inText(service)}/${inText(id)}`];
  return (
    <Confirm
      trigger="Remove …"
      title={`Remove ${name}?`}
      label="Remove"
      call={writeIfSame(stored, stateText, ...leaveMarker(stored), { request_delete_range: { key } })}
      done={`Removed ${name}.`}
    >
      Clients no longer find this instance. If its process is still running, it registers again. To take a running instance out of traffic,
      use maintenance.
    </Confirm>
  );
}
