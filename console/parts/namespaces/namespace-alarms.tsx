/** The alarms of namespaces, for the overview of the default store. The members' status has only the alarms of the store itself. */
import { Link } from "../../router.tsx";
import { diagnosis } from "../cluster/diagnosis.ts";
import { hasNamespaces } from "./namespaces.ts";

export function NamespaceAlarms() {
  const texts = diagnosis.value?.namespaceAlarms?.map(
    ({ namespace, alarm }) => `${alarm.toUpperCase()} of ${namespace === undefined ? "a namespace" : `the namespace ${namespace}`}`,
  );
  return (
    <>
      {[...new Set(texts)].map((text) => (
        <div key={text} class="failure" role="alert">
          <span>
            <strong>Alarm {text}.</strong> It accepts no more data. The other stores keep working.{" "}
            {hasNamespaces.value && <Link to="namespaces">Show the namespaces</Link>}
          </span>
        </div>
      ))}
    </>
  );
}
