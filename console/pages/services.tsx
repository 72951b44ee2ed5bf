/** The state of all services, and the registered and expired instances of one. */
import { useMemo } from "preact/hooks";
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
import { healthOf } from "../parts/recipes/service-health.ts";
import { useExpired } from "../parts/recipes/service-history.ts";
import { ServiceTable, StateTag } from "../parts/recipes/service-table.tsx";
import { Link } from "../router.tsx";

/** Paths: `services` and `services/NAME`. */
export function Services({ rest }: { readonly rest: string }) {
  const name = nameAt(rest);
  const keys = useKeys([name === "" ? "/quorate/services/" : `/quorate/services/${segmentOf(name)}/`]);
  const expired = useExpired();
  const stored = keys.value?.keys[0];
  const instances = useMemo(() => (stored ?? []).flatMap(instanceIn), [stored]);
  const marks = useMemo(() => unappliedMarks(stored ?? [], instances), [stored, instances]);
  const records = useMemo(() => expired.value?.filter(({ service }) => name === "" || service === name) ?? [], [expired.value, name]);
  const services = useMemo(() => healthOf(instances, records), [instances, records]);
  if (stored === undefined) return insteadOf(keys, "services");
  // Without the records, a service that has lost all instances would seem not to exist.
  if (expired.value === undefined && expired.error === undefined) return insteadOf(expired, "services");
  const error = keys.error ?? expired.error;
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
      {services.length === 0 && (
        <Empty example={`quorate service register ${name || "web"} web-1 10.0.0.1 --port 8080`}>
          No instances are registered{name === "" ? "" : ` for ${inText(name)}`}.
        </Empty>
      )}
      {name === "" && services.length > 0 && <ServiceTable services={services} />}
      {name !== "" && instances.length > 0 && <InstanceTable key={name} name={name} instances={instances} />}
      {name !== "" && records[0] !== undefined && <ExpiredTable of={records[0]} />}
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
