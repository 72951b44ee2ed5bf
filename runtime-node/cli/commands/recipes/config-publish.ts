/** `quorate config publish`: publishes the values of a file and of arguments at one revision. */
import { existsSync } from "node:fs";
import { type Command, Option } from "commander";
import { patchOf } from "../../../../client/config/config-operations.ts";
import type { Bytes } from "../../../../core/bytes/bytes.ts";
import { utf8Encode } from "../../../../core/bytes/utf8.ts";
import { isReason } from "../../../../core/errors.ts";
import { type ConfigChange, checkValues, configKey, configSchema, readConfig } from "../../../../core/recipes/config/config.ts";
import { CHANGES_MAX, withPublicationLimit } from "../../../../core/recipes/config/limits.ts";
import type { ConfigFileOptions } from "../../import/config-values.ts";
import { InputFile } from "../../../import/input-file.ts";
import { FORMAT_NAMES, type Format } from "../../../import/read-source.ts";
import { jsonOfText } from "../../../import/typed-text.ts";
import { type Run, newCommand, onCluster } from "../../client-command.ts";
import type { Cluster } from "../../../connection/cluster.ts";
import { CommandError, EXIT } from "../../../exit-codes.ts";
import { readStandardInput } from "../../standard-input.ts";
import { addressedStore } from "../../whole-cluster.ts";
import { changesTo, shownDifference } from "./config-difference.ts";
import { findHeldBack } from "./config-held-back.ts";
import { redactFileError, redactRefusal, redacted } from "./config-redaction.ts";
import { printError } from "../../../visible-text.ts";

interface PublishFlags {
  readonly dryRun?: boolean;
  readonly keysOnly?: boolean;
  readonly showValues?: boolean;
  readonly format?: Format;
}

const NOTES = `The file has a format of quorate import; - is standard input. Each top-level name of YAML or JSON is a key, and its value keeps its
type. In a .env file, a value in quotes is text, and others get their type as arguments do. The output of config get is read too.
Arguments override the file. Keys that the file lacks are kept and listed. An unchanged value is published again if it was last changed
together with a key that is now left out, because readers hold it back if that key is invalid.`;

/** Creates the command `config publish`. */
export function publishCommand(): Command {
  const command = newCommand("publish", "publish a YAML, JSON or .env file, or KEY=VALUE arguments, in one revision");
  command.usage("[options] <name> [file] [key=value...]");
  command.argument("<name>", "name of the configuration");
  command.argument(
    "<key=value...>",
    "a YAML, JSON or .env file (- is standard input), and values as JSON or plain text (1.10 stays text, because JSON would drop the zero); KEY= deletes the key",
  );
  command.option("--dry-run", "print the difference, and publish nothing");
  command.option("--show-values", "print values in the difference and in errors (default: only on a terminal)");
  command.addOption(new Option("--keys-only", "print no values, even on a terminal").conflicts("showValues"));
  command.addOption(
    new Option("--format <NAME>", `${FORMAT_NAMES.join(", ")} (default: detected; yaml is also for plain JSON)`).choices(FORMAT_NAMES),
  );
  command.withNotes(NOTES);
  // A value that begins with a dash would be quoted as an unknown option.
  command.configureOutput({
    outputError: (text, write) =>
      write(
        hidesValues(command.opts()) && text.includes("unknown option")
          ? `error: ${redacted("the command line has an unknown option")}\n`
          : text,
      ),
  });
  return onCluster<PublishFlags>(command, (run, [name, ...given], flags) =>
    publish(run, name!, given, { ...flags, keysOnly: hidesValues(flags) }).catch((error: unknown) => {
      throw hidesValues(flags) ? redactRefusal(error) : error;
    }),
  );
}

/** Values may be secrets, and output that goes anywhere but to a terminal usually ends up in a log. */
export function hidesValues({ keysOnly = false, showValues = false }: Pick<PublishFlags, "keysOnly" | "showValues">): boolean {
  return keysOnly || !(showValues || (process.stdout.isTTY && process.stderr.isTTY));
}

async function publish(
  { cluster, print, hintAtNamespaces }: Run,
  name: string,
  given: readonly string[],
  { dryRun = false, keysOnly = false, format }: PublishFlags,
): Promise<void> {
  const { path, pairs } = parseArguments(given, { keysOnly });
  // Always, because a publication in the wrong store succeeds, and is no longer the first one when it is repeated.
  hintAtNamespaces();
  if (path === undefined && !dryRun) {
    const revision = await send(
      cluster,
      name,
      [...pairs].map(([key, value]) => ({ key, value })),
    );
    return print.show({ simple: () => `published at revision ${revision}\n`, json: () => ({ revision }) });
  }
  const inFile = path === undefined ? [] : await readFile(path, { name, format, keysOnly, store: addressedStore(cluster) });
  const wanted = new Map([...inFile, ...pairs]);
  const before = await readConfig(cluster.client(), name);
  const changes = changesTo(before, wanted);
  const kept = path === undefined ? [] : [...before.entries.keys()].filter((key) => !wanted.has(key));
  const repeated =
    path === undefined ? unchangedIn(pairs, changes) : await findHeldBack(cluster.client(), { name, before, wanted, changes });
  const writes = [...changes, ...repeated];
  if (dryRun) await checkAsStore(cluster, name, writes);
  const publishedAt = dryRun || writes.length === 0 ? undefined : await send(cluster, name, writes);
  if (before.entries.size === 0) printError(`Note: the configuration ${name} had no values. If it should, check its name and --endpoints.`);
  print.show(shownDifference({ before, changes, repeated: repeated.map(({ key }) => key), kept, publishedAt, showsValues: !keysOnly }));
}

/** Without a file, every value is published, which a dry run must show. */
function unchangedIn(pairs: ReadonlyMap<string, Bytes | null>, changes: readonly ConfigChange[]): ConfigChange[] {
  const changed = new Set(changes.map(({ key }) => key));
  return [...pairs].filter(([key, value]) => value !== null && !changed.has(key)).map(([key, value]) => ({ key, value }));
}

/** @returns the path of the file, and the values of the other arguments; null deletes a key */
function parseArguments(
  given: readonly string[],
  { keysOnly }: { keysOnly: boolean },
): { path: string | undefined; pairs: Map<string, Bytes | null> } {
  let path: string | undefined;
  const pairs = new Map<string, Bytes | null>();
  for (const [index, argument] of given.entries()) {
    const refuse = (message: string, withoutText: string): CommandError =>
      new CommandError(keysOnly ? redacted(`argument ${index + 1} after the name ${withoutText}`) : message, EXIT.usage);
    const at = argument.indexOf("=");
    // A path such as env=prod/settings.yaml has the form of a pair.
    const mayBePath = at < 0 || /[/\\]/.test(argument);
    if (argument === "-" || (mayBePath && existsSync(argument))) {
      if (path !== undefined) throw refuse(`${path} and ${argument} are both files: give only one`, "is a second file");
      path = argument;
      continue;
    }
    if (at < 1)
      throw refuse(
        `invalid argument ${JSON.stringify(argument)}; expected KEY=VALUE, or a file that exists`,
        "is neither KEY=VALUE nor a file that exists",
      );
    const [key, value] = [argument.slice(0, at), argument.slice(at + 1)];
    if (pairs.has(key)) throw refuse(`${key} is given twice: leave one of them out`, "repeats a key");
    pairs.set(key, value === "" ? null : utf8Encode(jsonOfText(value)));
  }
  return { path, pairs };
}

async function readFile(path: string, { keysOnly, ...options }: ConfigFileOptions & { keysOnly: boolean }): Promise<Map<string, Bytes>> {
  const { readConfigValues } = await import("../../import/config-values.ts");
  const file = path === "-" ? InputFile.of("standard input", await readStandardInput("a file")) : InputFile.open(path);
  return readConfigValues(file, options)
    .catch((error: unknown) => {
      throw keysOnly ? redactFileError(error, file.name) : error;
    })
    .finally(() => file.close());
}

/** Lets a dry run fail for the names and values that the store would refuse. */
async function checkAsStore(cluster: Cluster, name: string, changes: readonly ConfigChange[]): Promise<void> {
  // The store's limit is higher if its --max-txn-ops is.
  if (changes.length > CHANGES_MAX)
    printError(`warning: ${changes.length} keys change, and by default a store accepts at most ${CHANGES_MAX} at once`);
  for (const { key } of changes) configKey(name, key);
  const schema = await configSchema(cluster.client(), name);
  if (schema === null) return;
  const { withSchemaCheck } = await import("../../../../core/api/v1/operations/config/schema-checks.ts");
  await withSchemaCheck(undefined, (check) => checkValues(schema, changes, check));
}

/** Uses the v1 API, since the member checks the schema of the configuration. @returns the revision */
async function send(cluster: Cluster, name: string, changes: readonly ConfigChange[]): Promise<number> {
  try {
    const path = `/v1/config/${encodeURIComponent(name)}`;
    return (await cluster.v1<{ revision: number }>("PATCH", path, patchOf(changes))).revision;
  } catch (error) {
    if (!isReason(error, "preconditionFailed")) throw withPublicationLimit(error, changes.length);
    throw new CommandError(
      `nothing was published, because another client has just changed the configuration (${error.message}). See the new difference with --dry-run`,
      EXIT.failed,
    );
  }
}
