/** `quorate run`: runs a program with configuration as its environment, and updates it after changes. */
import { mkdtempSync, rmSync } from "node:fs";
import { constants, tmpdir } from "node:os";
import { join } from "node:path";
import type { Command } from "commander";
import type { RecipeContext } from "../../../../core/recipes/client-port.ts";
import type { Hold } from "../../../../core/recipes/session/hold.ts";
import { acquirePermits, setSemaphoreLimit } from "../../../../core/recipes/locks/semaphore.ts";
import { keepRunning } from "../../run/keep-running.ts";
import { LatestSettings } from "../../run/latest-settings.ts";
import { SHUTDOWN_SIGNALS } from "../../run/program.ts";
import { printError } from "../../../visible-text.ts";
import { durationOf, newCommand, onCluster, wholeOf } from "../../client-command.ts";
import { printOutages } from "../../../connection/outage-log.ts";
import { CommandError, EXIT } from "../../../exit-codes.ts";
import { shutdownSignal } from "./hold-command.ts";
import { splitArguments } from "../../separator.ts";
import { requireSignals } from "../../windows/unsupported-flags.ts";

interface RunFlags {
  readonly config?: readonly string[];
  readonly file?: readonly string[];
  readonly signal?: string;
  readonly signalAll?: boolean;
  readonly override?: readonly string[];
  readonly keep?: readonly string[];
  readonly atOnce?: string;
  readonly steady: string;
  readonly grace: string;
}

const NOTES = `
A key such as db.max-size is the variable DB_MAX_SIZE; underscores stay as they are. With --file, the variable ends with _FILE and has the path
of a file that only this user can read. If a variable is already set to another value, the program is not started, unless --override or --keep
names the variable.

After a change the program is ended with SIGTERM and started again. If it ends within --steady, it runs with the former configuration again until
the next change. With --at-once, it holds its restart permit meanwhile, which halts the rollout to the remaining instances.

If the program ends by itself, this command ends with its exit code. SIGTERM, SIGINT and SIGQUIT are passed on to all of its processes. Other
signals, and that of --signal, go to its main process only, so a start script should run the server with exec.

On Windows, a restart terminates the program at once, and --signal, --signal-all and --grace are refused.`;

const collect = (one: string, before: readonly string[] | undefined): readonly string[] => [...(before ?? []), one];

export function command(): Command {
  const syntax = newCommand("run", "run a program with configuration as environment variables, and restart it after changes", [
    "run --config app -- ./server",
    "run --config app --file tls_key --signal SIGHUP -- ./server     # TLS_KEY_FILE has the path of the key",
    "run --config app --at-once 1 -- ./server                        # instances restart one after the other",
  ]);
  syntax.argument("[command...]", "after --: program to run");
  syntax.option("--config <NAME>", "name of the configuration; can be repeated, and later ones take precedence", collect);
  syntax.option("--file <KEY>", "pass this value as a file; can be repeated", collect);
  syntax.option("--override <VARIABLE>", "let the configuration replace this variable if it is set already; can be repeated", collect);
  syntax.option("--keep <VARIABLE>", "keep this variable if it is set already, and ignore its configuration; can be repeated", collect);
  syntax.option("--signal <NAME>", "signal instead of a restart, if only values of --file have changed");
  syntax.option("--signal-all", "send signals such as SIGHUP to all processes of the program, not only to the main one");
  syntax.option("--at-once <N>", "instances that may restart at the same time (default: no limit)");
  syntax.option("--steady <DURATION>", "time after which a start counts as successful", "10s");
  syntax.option("--grace <DURATION>", "time between SIGTERM and SIGKILL, for all processes of the program", "10s");
  syntax.withNotes(NOTES);
  return onCluster<RunFlags>(
    syntax,
    async ({ cluster, hintAtNamespaces }, _, flags) => {
      const { behind: program = [] } = splitArguments(process.argv, syntax.args);
      const { config: configs = [], file: fileKeys = [], override: overridden = [], keep: kept = [] } = flags;
      if (configs.length === 0 || program.length === 0)
        throw new CommandError("a configuration and a program are needed: quorate run --config NAME -- COMMAND", EXIT.usage);
      const both = kept.find((name) => overridden.includes(name));
      if (both !== undefined) throw new CommandError(`--override and --keep both name ${both}; choose one`, EXIT.usage);
      const [steadyMs, graceMs] = [durationOf(flags.steady, "--steady"), durationOf(flags.grace, "--grace")];
      if (flags.signal !== undefined) requireSignals("--signal");
      if (flags.signalAll === true) requireSignals("--signal-all");
      if (graceMs > 0 && syntax.getOptionValueSource("grace") !== "default") requireSignals("--grace");
      const reload = signalOf(flags.signal);
      const signal = shutdownSignal(SHUTDOWN_SIGNALS);
      printOutages(() => cluster.hasResponded);
      const context = cluster.client();
      const acquirePermit = await restartSemaphore(context, configs, flags.atOnce);
      const wanted = { configs, fileKeys, environment: process.env, overridden, kept };
      const latest = new LatestSettings(context, wanted, signal, printError, hintAtNamespaces);
      const directory = mkdtempSync(join(process.env["XDG_RUNTIME_DIR"] ?? tmpdir(), "quorate-run-"));
      try {
        process.exitCode = await keepRunning(latest, {
          command: program,
          directory,
          steadyMs,
          graceMs,
          reload,
          signalsAll: flags.signalAll === true,
          signal,
          acquirePermit,
          host: context.host,
          log: printError,
        });
      } finally {
        latest.close();
        rmSync(directory, { recursive: true, force: true });
      }
    },
    () => true,
  );
}

function signalOf(name: string | undefined): NodeJS.Signals | undefined {
  if (name === undefined) return undefined;
  const signal = `SIG${name.toUpperCase().replace(/^SIG/, "")}`;
  if (Object.hasOwn(constants.signals, signal)) return signal as NodeJS.Signals;
  throw new CommandError(`--signal is ${JSON.stringify(name)}; expected a signal such as SIGHUP`, EXIT.usage);
}

/** Waits for a permit to restart this instance. */
type AcquirePermit = (signal: AbortSignal) => Promise<Hold | undefined>;

async function restartSemaphore(context: RecipeContext, configs: readonly string[], atOnce: string | undefined): Promise<AcquirePermit> {
  if (atOnce === undefined) return () => Promise.resolve(undefined);
  const limit = wholeOf(atOnce, "--at-once");
  const name = `run ${configs.join(" ")}`;
  await setSemaphoreLimit(context, name, limit);
  return (signal) => acquirePermits(context, name, { signal });
}
