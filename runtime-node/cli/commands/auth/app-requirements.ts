/** Finds all settings that a store lacks for an app, so that one restart is enough. */
import type { IncidentReport } from "../../../../core/health/incident-report.ts";
import { isQuorateError } from "../../../../core/errors.ts";
import type { SharedSettings } from "../../../../core/replica/cluster/shared-settings.ts";
import type { Cluster } from "../../../connection/cluster.ts";
import { CommandError } from "../../../exit-codes.ts";

/** The flags that select a store, and hold no secret. */
const STORE_FLAGS = ["context", "endpoints", "cacert", "cert", "key"];
const PUSH_FLAG = "--push-hosts 127.0.0.1,localhost";
const PUSH_ADVICE = "If the app runs on another machine, give its host to --push-hosts instead.";
const RESTART = "Restart each member with its current flags and these:";

/**
 * Checks that a store can hold the app. `--push-hosts` is optional, because not every app has jobs.
 * @param given the flags of the command line, so that the suggested commands reach the same store
 * @returns a note about what jobs need
 * @throws CommandError with the commands that set everything that is missing
 */
export async function checkRequirements(cluster: Cluster, name: string, given: Readonly<Record<string, unknown>> = {}): Promise<string> {
  const [isOpen, settings] = await Promise.all([isOpenStore(cluster), readSettings(cluster)]);
  const served = settings?.["namespaces"];
  const lacksNamespace = served !== undefined && !served.split(",").some((one) => one === "*" || one === name);
  const lacksPush = settings?.["push-hosts"] === "";
  const flags = [...(lacksNamespace ? [`--namespaces ${served ? `${served},${name}` : "'*'"}`] : []), ...(lacksPush ? [PUSH_FLAG] : [])];
  const steps = flags.length === 0 ? [] : [RESTART, `  quorate serve ${flags.join(" ")}`, ...(lacksPush ? [PUSH_ADVICE] : [])];
  const jobsNote = "to receive jobs, the app's host must be in the store's --push-hosts";
  if (!isOpen && !lacksNamespace) return [`${jobsNote}${settings ? "" : " (on Workers, PUSH_HOSTS)"}.`, ...steps].join("\n");

  if (isOpen) {
    const at = STORE_FLAGS.map((flag) => (given[flag] === undefined ? "" : ` --${flag} ${shellWord(String(given[flag]))}`)).join("");
    steps.push("Turn on authentication, and then repeat this command with --user root:");
    steps.push(`  quorate user add root${at} && quorate auth enable${at}`);
  }
  if (settings === undefined)
    steps.push(
      "The store does not report its other settings. On Node, it needs --namespaces and, for jobs, --push-hosts.",
      "On Workers, skip those commands: set ADMIN_TOKEN instead of OPEN, and pass it with --token. For jobs, also set PUSH_HOSTS.",
    );
  const problems = [
    isOpen && "is open to everybody",
    lacksNamespace && `does not serve the namespace ${name}`,
    lacksPush && "cannot deliver jobs",
  ].filter((problem) => problem !== false);
  throw new CommandError([`the store ${new Intl.ListFormat("en").format(problems)}.`, ...steps].join("\n"));
}

/** Whether the default store is open, and can administer the namespaces. On Workers, which report no settings, only the owner can. */
export async function exposesNamespaces(main: Cluster): Promise<boolean> {
  return (await isOpenStore(main)) && (await readSettings(main)) !== undefined;
}

/** In an open store, anybody could back up, delete or prepare an app's namespace. */
async function isOpenStore(cluster: Cluster): Promise<boolean> {
  const replies = await Promise.allSettled(cluster.settings.endpoints.map((endpoint) => cluster.getAt(endpoint, "/v1/locks?limit=1")));
  if (!replies.some((reply) => reply.status === "fulfilled" && reply.value.ok)) return false;
  // A client certificate may have authenticated those requests.
  return (await cluster.call<{ enabled?: boolean }>("auth/status", {}, { repeatable: true })).enabled !== true;
}

/** @returns the settings of the member that responds; undefined for a Worker */
async function readSettings(cluster: Cluster): Promise<SharedSettings | undefined> {
  try {
    const { members, seenBy } = await cluster.v1<IncidentReport & { seenBy: string }>("GET", "/v1/incident?brief");
    return members.find(({ id }) => id === seenBy)?.settings;
  } catch (error) {
    if (!isQuorateError(error) || error.reason === "authFailed") throw error;
    return undefined; // the next request reports an unreachable store or a missing permission
  }
}

const shellWord = (text: string): string => (/^[\w./:,@-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`);
