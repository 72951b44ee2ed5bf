/** Tells who has ended the tokens of a user which jobs of the store have stopped. */
import { type Incident, jobLines } from "../../../../diagnosis/incident.ts";
import { isQuorateError } from "../../../../core/errors.ts";
import { printError } from "../../../visible-text.ts";
import type { Cluster } from "../../../connection/cluster.ts";
import { servesAdmin } from "../../../connection/namespaces.ts";

/** How the problem of a job ends if its author or its token is gone. */
const LOST_AUTHOR = /: declare it again\b/;

/** The change has been made, so a check that fails, as it does after deleting oneself, does not fail the command. */
export async function warnOfStoppedJobs(cluster: Cluster): Promise<void> {
  if (!(await servesAdmin(cluster))) return;
  try {
    const report = await cluster.v1<Incident>("GET", "/v1/incident");
    const stopped = jobLines(report).filter(({ found }) => LOST_AUTHOR.test(found));
    for (const { what, found } of stopped) printError(`Warning: ${what}: ${found}`);
  } catch (error) {
    if (!isQuorateError(error)) throw error;
    printError(`Warning: could not check whether jobs have stopped (${error.message}). Run quorate doctor as an administrator`);
  }
}
