/** `quorate service require`, and `quorate service remove` without an ID: the commands that say whether a service must be up. */
import type { Command } from "commander";
import { requireService, retireService, stopRequiringService } from "../../../../client/registry/service-statements.ts";
import { utf8Encode } from "../../../../core/bytes/utf8.ts";
import { isReason } from "../../../../core/errors.ts";
import { printError } from "../../../visible-text.ts";
import { type Run, newCommand, onCluster, wholeOf } from "../../client-command.ts";
import { CommandError, EXIT, NotFoundError } from "../../../exit-codes.ts";
import { lineOf } from "../keys/past.ts";
import { readRecords, removeExpired, removedText } from "./service-expired.ts";

const NOTES = `
A required service is down when it has had no usable instance for 20 seconds, even if nobody asks the store for it, as behind a proxy, or it
has never started. The store keeps this until you pass --off. A new --min replaces the earlier one. "quorate service remove" suspends it
until an instance registers again. This needs the grant services:NAME:register.`;

const HAS_INSTANCE = "it still has an instance. Stop its instances first, or remove one by adding its ID";

interface RequireFlags {
  readonly min?: string;
  readonly off?: boolean;
}

export function requireCommand(): Command {
  const command = newCommand("require", "report a service as down whenever it has no usable instance")
    .argument("<name>", "name of the service")
    .option("--min <N>", "also warn while it has fewer usable instances (default: as before, or 1)")
    .option("--off", "end the requirement");
  command.withNotes(NOTES);
  return onCluster<RequireFlags>(command, async (run, [name], { min, off = false }) => {
    if (off && min !== undefined) throw new CommandError("give either --min or --off", EXIT.usage);
    await (off ? stopRequiring(run, name!) : startRequiring(run, name!, min === undefined ? undefined : minOf(min)));
  });
}

/** @throws CommandError */
function minOf(text: string): number {
  const min = wholeOf(text, "--min");
  if (min < 1) throw new CommandError(`--min is ${min}; expected at least 1. To end the requirement, pass --off`, EXIT.usage);
  return min;
}

async function startRequiring({ cluster, print, hintAtNamespaces }: Run, name: string, given: number | undefined): Promise<void> {
  await requireService(cluster.client(), name, { min: given });
  const record = (await readRecords(cluster)).required.find(({ service }) => service === name);
  const min = given ?? record?.min ?? 1;
  const shownName = lineOf(name);
  print.write(utf8Encode(`${shownName} is required${min === 1 ? "" : `, with at least ${min} instances`}\n`));
  const usable = record?.usable ?? min;
  if (usable === 0) {
    printError(`Warning: ${shownName} has no usable instance, which is an outage once it has lasted 20 seconds`);
    hintAtNamespaces();
  } else if (usable < min) printError(`Warning: ${shownName} has only ${usable} of ${min} usable instances`);
}

async function stopRequiring({ cluster, print, hintAtNamespaces }: Run, name: string): Promise<void> {
  const records = await readRecords(cluster);
  await stopRequiringService(cluster.client(), name);
  const wasRequired = records.required.some(({ service }) => service === name);
  print.write(utf8Encode(`${lineOf(name)} ${wasRequired ? "is no longer" : "is not"} required\n`));
  if (!wasRequired) hintAtNamespaces();
}

/** Retires a service. If it still has an instance, only its expired instances are removed. */
export async function retire(run: Run, name: string): Promise<void> {
  const { cluster, print } = run;
  const shownName = lineOf(name);
  const records = await readRecords(cluster);
  const hasExpired = records.services.some(({ service }) => service === name);
  try {
    await retireService(cluster.client(), name);
  } catch (error) {
    if (isReason(error, "nothingThere")) throw new NotFoundError(`no service ${shownName} is known`);
    if (!isReason(error, "conflict")) throw error;
    const refusal = `${shownName} is not retired, because ${HAS_INSTANCE}`;
    if (!hasExpired) throw new CommandError(refusal);
    await removeExpired(run, name, undefined);
    return printError(refusal);
  }
  const isRequired = records.required.some(({ service }) => service === name);
  if (hasExpired) print.write(utf8Encode(removedText(name)));
  print.write(utf8Encode(`${shownName} is retired until an instance registers${isRequired ? ", and then required again" : ""}\n`));
}
