/** Why a service cannot take requests, since when, who asks for it, and whether it is required. */
import { causeText } from "../../../diagnosis/incident.ts";
import { isUsable } from "../../../core/recipes/registry/services.ts";
import { By } from "../by.tsx";
import { counted } from "../units.ts";
import { When } from "../when.tsx";
import type { ServiceHealth } from "./service-health.ts";

const CALLER_KINDS = { request: "", dns: ", with a DNS query", job: ", to push messages" } as const;

export function ServiceSummary({ of }: { readonly of: ServiceHealth }) {
  const { state, cause, since, min, instances } = of;
  if (state === "retired") return <p>It is retired, and raises no alert until an instance registers again.</p>;
  if (cause === undefined && min === undefined) return null;
  return (
    <dl class="facts service">
      {cause !== undefined && (
        <>
          <dt>State</dt>
          <dd data-cause={cause}>It is {causeText({ asked: state === "down", cause })}.</dd>
          <dt>Since</dt>
          <dd data-fact="since">{since === undefined ? "unknown" : <When ms={since} />}</dd>
        </>
      )}
      {min !== undefined && (
        <>
          <dt>Required</dt>
          <dd data-fact="required">
            At least {counted(min, "usable instance")}. It has {instances.filter(isUsable).length || "none"}.
          </dd>
        </>
      )}
      {cause !== undefined && (
        <>
          <dt>Callers</dt>
          <dd data-fact="callers">
            <Callers of={of} />
          </dd>
        </>
      )}
    </dl>
  );
}

function Callers({ of: { state, min, callers = [] } }: { readonly of: ServiceHealth }) {
  // A required service is down whether or not anyone asks.
  const isDownByCallers = state === "down" && min === undefined;
  if (!isDownByCallers && callers.length === 0) return <>No caller is known to ask for it.</>;
  return (
    <>
      {isDownByCallers && "Callers keep asking for it."}
      {callers.map(({ kind, time, ...caller }, at) => (
        <div key={at} data-caller>
          Last at <When ms={time} /> by {kind === "job" ? "the store" : <By of={caller} />}
          {CALLER_KINDS[kind]}
        </div>
      ))}
    </>
  );
}
