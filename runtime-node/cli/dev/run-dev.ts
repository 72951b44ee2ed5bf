/** Starts the parts of `quorate dev`, and ends all of them when one ends. */
import { once } from "node:events";
import { dirname, resolve as resolvePath } from "node:path";
import { type TargetState, listTargets } from "../../../client/push/target.ts";
import { CleanupStack } from "../../cleanup-stack.ts";
import { inOneLine } from "../../visible-text.ts";
import { prepareEnvFile, updateEnvFile } from "../commands/auth/env-file.ts";
import { inBackground } from "../run/guarded-program.ts";
import { CommandError } from "../../exit-codes.ts";
import { killAfterGrace } from "../run/process-group.ts";
import { SHUTDOWN_SIGNALS } from "../run/program.ts";
import { DEV_ENV_FILE, startDevStore } from "./dev-store.ts";
import { keepSynced } from "./keep-synced.ts";
import { addressesOf, guessAddresses } from "./route-addresses.ts";
import { logRuns } from "./run-log.ts";
import { checkNoOtherStore, defaultVariablesFile, otherStoreNotes, ownStoreNotes, removeVariables } from "./variables-file.ts";
import { isWorkersFile } from "./wrangler-project.ts";

/** Time between SIGTERM and SIGKILL. */
const GRACE_MS = 5_000;
/** How long due jobs wait for the app to start. */
const APP_START_MS = 30_000;
/** Commands prefer these to an app's variables, so a script that seeds the local store would write to the deployed one. */
const OF_OTHER_STORE = /^QUORATE_(?:ENDPOINTS|USER|PASSWORD|TOKEN_FILE|CERT|KEY)$/;

/** The flags of `quorate dev`. */
export interface DevFlags {
  readonly url?: readonly string[];
  readonly out?: readonly string[];
  readonly reset?: true;
}

/** Further lines, such as the cause of an error, are indented. */
function log(text: string): void {
  const lines = text.split(/\r?\n/).map((line, index) => `[quorate] ${index === 0 ? "" : "  "}${inOneLine(line)}`);
  console.log(lines.join("\n"));
}

/**
 * Runs until the command ends or a signal arrives.
 * @param command empty if the user starts the app
 * @returns the exit code of the command, or 0 after a signal
 */
export async function runDev(command: readonly string[], { url, out, reset }: DevFlags): Promise<number> {
  const routes = url?.map(addressesOf) ?? [await guessAddresses(command, process.env["PORT"])];
  const files = [...new Set(out ?? [defaultVariablesFile(command)])].filter((file) => file !== undefined);
  for (const file of files) checkNoOtherStore(file, command);
  const savedUrls = new Map(files.map((file) => [file, prepareEnvFile(file)["QUORATE_URL"]]));
  const end = new AbortController();
  const { signal } = end;
  const endings = [once(signal, "abort").then(() => 0)];
  for (const name of [...SHUTDOWN_SIGNALS, "SIGHUP"]) process.on(name, () => end.abort());
  const cleanup = new CleanupStack();
  // Jobs that are due from the last session would otherwise use up their attempts before the app listens.
  let startJobs = (): void => {};
  const jobsAfter = new Promise<void>((resolve) => (startJobs = resolve));
  try {
    const { namespace, variables, consoleUrl, failed, drain } = await startDevStore(reset === true, jobsAfter, cleanup);
    // No job begins while the app stops, and none is waited for afterwards: it continues in the next session.
    const appEnded = new AbortController();
    const drained = endings[0]!.then(() => drain(appEnded.signal));
    cleanup.defer(() => {
      appEnded.abort();
      return drained;
    });
    const targets = await listTargets(namespace.client());
    setTimeout(startJobs, targets.length > 0 ? APP_START_MS : 0).unref();
    // Afterwards, a Worker would prefer the address of the stopped store to its own, even one that it gets later.
    for (const file of files) if (isWorkersFile(file, command)) cleanup.defer(() => removeVariables(file, variables));
    for (const file of files) updateEnvFile(file, variables);
    if (signal.aborted) return 0;
    log(`Store: ${variables.QUORATE_URL}`);
    log(`Console: ${consoleUrl}`);
    log(`Variables: ${[DEV_ENV_FILE, ...files].join(", ")}`);
    const earlier = { exported: process.env["QUORATE_URL"], saved: savedUrls };
    const notes = [...otherStoreNotes(variables.QUORATE_URL, earlier, command.length > 0), ...ownStoreNotes(files, command)];
    for (const line of notes) log(`! ${line}`);
    if (command.length > 0) {
      const inherited = Object.entries(process.env).filter(([name]) => !OF_OTHER_STORE.test(name));
      const job = inBackground(command, { ...Object.fromEntries(inherited), ...variables });
      endings.push(job.ended);
      cleanup.defer(() => {
        job.send("SIGTERM");
        return killAfterGrace(job, GRACE_MS);
      });
    }
    const owners = findOwners(targets, routes.flat());
    const shared = { isGuessed: url === undefined, owners, secret: variables.QUORATE_SIGNING_SECRET, log, onListening: startJobs, signal };
    const projects = [...new Set([".", ...files.map((file) => dirname(file))].map((folder) => resolvePath(folder)))];
    const hadJobs = targets.some(({ protocol }) => protocol === "jobs");
    const tasks = Promise.all([
      failed.then(({ message }) => Promise.reject(new CommandError(`the store cannot continue: ${message}`))),
      logRuns(namespace, consoleUrl, log, signal),
      ...routes.map((addresses) => keepSynced({ ...shared, addresses, projects, hadJobs })),
    ]);
    return await Promise.race([...endings, tasks.then(() => 0)]);
  } catch (error) {
    if (signal.aborted) return 0;
    throw error;
  } finally {
    end.abort();
    await cleanup.close();
  }
}

/** A set stays with the address of the last session if that is still in use, so that its waiting jobs do not run in another app. */
function findOwners(targets: readonly TargetState[], addresses: readonly URL[]): Map<string, string> {
  const served = targets.filter(({ protocol, url }) => protocol === "jobs" && addresses.some(({ href }) => href === url));
  return new Map(served.map(({ queue, url }) => [queue.split(".")[0]!, url!]));
}
