/** The counts in the navigation. They leave out warnings, because a count that is always there would soon be overlooked. */
import type { Incident } from "../../../diagnosis/incident.ts";
import type { PageEntry } from "../../pages.ts";
import { counted } from "../units.ts";
import { diagnosis } from "./diagnosis.ts";
import { fullReport } from "./full-report.ts";
import { countFailures } from "./outages.ts";

interface ProblemCountProps {
  readonly page: PageEntry["path"];
  /** Whether there is room to say what is counted. */
  readonly hasRoom?: boolean;
}

export function ProblemCount({ page, hasRoom = false }: ProblemCountProps) {
  const { value = {}, error } = fullReport.value;
  const count = countOn(page, error === undefined ? value : {});
  if (count === 0) return null;
  const text = page === "overview" ? counted(count, "failure") : `${count} down`;
  return (
    <span class="tag bad" role="img" aria-label={text} title={text}>
      {hasRoom ? text : count}
    </span>
  );
}

function countOn(page: PageEntry["path"], report: Partial<Incident>): number {
  const { down, downElsewhere, refusedTokens, jobs } = countFailures(report);
  if (page === "services") return down;
  if (page === "namespaces") return downElsewhere;
  const ofCluster = diagnosis.value?.state === "bad" ? 1 : 0;
  return page === "overview" ? ofCluster + down + downElsewhere + refusedTokens + jobs : 0;
}
