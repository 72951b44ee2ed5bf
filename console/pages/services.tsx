/** The state of all services, and the registered and expired instances of one. */
import { useMemo } from "preact/hooks";
import { causeText } from "../../client/diagnosis/incident.ts";
import { segmentOf } from "../../core/recipes/names.ts";
import { markedBy } from "../../core/recipes/registry/maintenance.ts";
import { nameAt } from "../key-value.ts";
import { Empty, Failure, insteadOf } from "../parts/failure.tsx";
import { type StoredKey, useKeys } from "../parts/keys/use-keys.ts";
import { Name, inText } from "../parts/name.tsx";
import { ExpiredTable } from "../parts/recipes/expired-table.tsx";
import { InstanceTable } from "../parts/recipes/instance-table.tsx";
import { type Instance, instanceIn } from "../parts/recipes/instances.ts";
import { UnappliedMarks } from "../parts/recipes/maintenance.tsx";
import { type ServiceHealth, healthOf } from "../parts/recipes/service-health.ts";
import { useServiceRecords } from "../parts/recipes/service-history.ts";
import { ServiceTable, StateTag } from "../parts/recipes/service-table.tsx";
import { When } from "../parts/when.tsx";
import { Link } from "../router.tsx";

/** Paths: `services` and `services/NAME`. */
export function Services({ rest }: { readonly rest: string }) {
  const name = nameAt(rest);
  const keys = useKeys([name === "" ? "/quorate/services/" : `/quorate/services/${segmentOf(name)}/`]);
  const records = useServiceRecords();
  const stored = keys.value?.keys[0];
  const instances = useMemo(() => (stored ?? []).flatMap(instanceIn), [stored]);
  const marks = useMemo(() => unappliedMarks(stored ?? [], instances), [stored, instances]);
  const services = useMemo(
    () => healthOf(instances, records.value).filter((one) => name === "" || one.name === name),
    [instances, records.value, name],
  );
  if (stored === undefined) return insteadOf(keys, "services");
  // Without the records, a service that has lost all instances would seem not to exist.
  if (records.value === undefined && records.error === undefined) return insteadOf(records, "services");
  const error = keys.error ?? records.error;
  const expired = records.value?.services.find(({ service }) => service === name);
  return (
    <>
      {error !== undefined && <Failure error={error} />}
      {name !== "" && (
        <p class="path">
          <Link to="services">all services</Link>
          <strong>
            <Name text={name} /> {services[0] !== undefined && <StateTag state={services[0].state} />}
          </strong>
        </p>
      )}
      {name !== "" && services[0] !== undefined && <Cause of={services[0]} knowsCallers={records.value?.outages !== undefined} />}
      {services.length === 0 && (
        <Empty example={`quorate service register ${name || "web"} web-1 10.0.0.1 --port 8080`}>
          No instances are registered{name === "" ? "" : ` for ${inText(name)}`}.
        </Empty>
      )}
      {name === "" && services.length > 0 && <ServiceTable services={services} />}
      {name !== "" && instances.length > 0 && <InstanceTable key={name} name={name} instances={instances} />}
      {expired !== undefined && <ExpiredTable of={expired} />}
      <UnappliedMarks marks={marks} />
    </>
  );
}

/** Says why a service cannot take requests, since when, and whether that affects callers. */
function Cause({ of: { state, cause, since }, knowsCallers }: { readonly of: ServiceHealth; readonly knowsCallers: boolean }) {
  if (cause === undefined) return null;
  const asked = state === "down";
  return (
    <p data-cause={cause}>
      It is {causeText({ asked, cause })}.
      {since !== undefined && (
        <>
          {" "}
          It has had no usable instance since <When ms={since} />.
        </>
      )}
      {knowsCallers && (asked ? " Callers keep asking for it." : " No caller is known to ask for it.")}
    </p>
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
