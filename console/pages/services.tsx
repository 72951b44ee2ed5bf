/** The state of all services, and the page of one: its state, its present and past instances, and the statements about it. */
import { useEffect, useMemo, useState } from "preact/hooks";
import type { ServiceRecords } from "../../diagnosis/incident.ts";
import { segmentOf } from "../../core/recipes/names.ts";
import { markedBy } from "../../core/recipes/registry/maintenance.ts";
import { shellWord } from "../../core/shell-word.ts";
import { nameAt } from "../key-value.ts";
import { refreshReport } from "../parts/cluster/full-report.ts";
import { Empty, Failure, insteadOf } from "../parts/failure.tsx";
import { type StoredKey, useKeys } from "../parts/keys/use-keys.ts";
import { Name, inText } from "../parts/name.tsx";
import { ExpiredTable } from "../parts/recipes/expired-table.tsx";
import { InstanceTable } from "../parts/recipes/instance-table.tsx";
import { type Instance, instanceIn } from "../parts/recipes/instances.ts";
import { LastInstances } from "../parts/recipes/last-instances.tsx";
import { UnappliedMarks } from "../parts/recipes/maintenance.tsx";
import { type ServiceHealth, healthOf } from "../parts/recipes/service-health.ts";
import { useServiceRecords } from "../parts/recipes/service-history.ts";
import { RequireByName, ServiceStatements } from "../parts/recipes/service-statements.tsx";
import { ServiceSummary } from "../parts/recipes/service-summary.tsx";
import { ServiceTable, StateTag } from "../parts/recipes/service-table.tsx";
import { Link } from "../router.tsx";

/** Paths: `services` and `services/NAME`. */
export function Services({ rest }: { readonly rest: string }) {
  const name = nameAt(rest);
  const keys = useKeys([name === "" ? "/quorate/services/" : `/quorate/services/${segmentOf(name)}/`]);
  const [statementsMade, setStatementsMade] = useState(0);
  const records = useServiceRecords(statementsMade);
  // The count in the navigation would otherwise contradict this page for some seconds.
  useEffect(refreshReport, [records.value?.outages?.length]);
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
  const view = { services, records: records.value, onStatement: () => setStatementsMade((count) => count + 1) };
  return (
    <>
      {error !== undefined && <Failure error={error} />}
      {name === "" ? <AllServices {...view} /> : <OneService key={name} name={name} {...view} />}
      <UnappliedMarks marks={marks} />
    </>
  );
}

interface ViewProps {
  readonly services: readonly ServiceHealth[];
  readonly records: ServiceRecords | undefined;
  readonly onStatement: () => void;
}

function AllServices({ services, records, onStatement }: ViewProps) {
  return (
    <>
      {services.length === 0 ? <NoInstances name="" /> : <ServiceTable services={services} />}
      {records !== undefined && <RequireByName onDone={onStatement} />}
    </>
  );
}

function OneService({ name, services: [health], records, onStatement }: ViewProps & { readonly name: string }) {
  const instances = health?.instances ?? [];
  const expired = records?.services.find(({ service }) => service === name);
  return (
    <>
      <p class="path">
        <Link to="services">all services</Link>
        <strong>
          <Name text={name} /> {health !== undefined && <StateTag state={health.state} />}
        </strong>
      </p>
      {health === undefined ? <NoInstances name={name} /> : <ServiceSummary of={health} />}
      {records !== undefined && <ServiceStatements name={name} health={health} onDone={onStatement} />}
      {instances.length > 0 && <InstanceTable name={name} instances={instances} />}
      {expired !== undefined && <ExpiredTable of={expired} />}
      {instances.length === 0 && <LastInstances name={name} expired={expired?.instances.map(({ id }) => id) ?? []} />}
    </>
  );
}

/** @param name empty for all services */
function NoInstances({ name }: { readonly name: string }) {
  return (
    <Empty example={`quorate service register --port 8080 ${name.startsWith("-") ? "-- " : ""}${shellWord(name || "web")} web-1 10.0.0.1`}>
      No instances are registered{name === "" ? "" : ` for ${inText(name)}`}.
    </Empty>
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
