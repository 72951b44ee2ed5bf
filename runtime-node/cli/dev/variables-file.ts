/** Chooses the file from which an app reads its variables if it cannot inherit them. */
import { existsSync, rmSync, statSync } from "node:fs";
import { readEnvFile, updateEnvFile } from "../commands/auth/env-file.ts";
import { CommandError, EXIT } from "../../exit-codes.ts";
import { findOwnStore, usesWrangler } from "./wrangler-project.ts";

/** Name of the app. It identifies the variables that `quorate dev` has written, even after its folder was deleted. */
export const DEV_APP = "quorate-dev";
const DEV_URL = new RegExp(`^http://127\\.0\\.0\\.1:(\\d+)/ns/${DEV_APP}$`);
const TO_USE_OWN_STORE = "To use the Worker's store, run wrangler dev without quorate dev";

/** The port in a `QUORATE_URL` of `quorate dev`; undefined for any other. */
export const devPortOf = (url = ""): number | undefined => Number(DEV_URL.exec(url)?.[1]) || undefined;

/** The default of `--out`; undefined if the command's environment is enough. */
export function defaultVariablesFile(command: readonly string[]): string | undefined {
  if (!usesWrangler(command)) return command.length === 0 ? ".env.local" : undefined;
  // Wrangler ignores the .env files as soon as .dev.vars exists.
  return !existsSync(".dev.vars") && (existsSync(".env") || existsSync(".env.local")) ? ".env.local" : ".dev.vars";
}

/** Refuses a file that has the credentials of another store, which may be their only copy. @throws CommandError */
export function checkNoOtherStore(path: string, command: readonly string[]): void {
  if (statSync(path, { throwIfNoEntry: false })?.isFile() !== true) return;
  const saved = readEnvFile(path);
  const names = ["QUORATE_URL", "QUORATE_TOKEN", "QUORATE_SIGNING_SECRET"].filter((name) => saved[name]);
  if (names.length === 0 || devPortOf(saved["QUORATE_URL"]) !== undefined) return;
  const advice = `move ${names.join(", ")} elsewhere, or choose another file with --out`;
  const ofOwnStore = findOwnStore(path, command) === undefined ? "" : `. This Worker has its own store. ${TO_USE_OWN_STORE}`;
  throw new CommandError(`${path} has the credentials of another store: ${advice}${ofOwnStore}`, EXIT.usage);
}

/** Takes the variables out of a file again, unless they have been replaced since. */
export function removeVariables(path: string, variables: Readonly<Record<string, string>>): void {
  if (!existsSync(path) || readEnvFile(path)["QUORATE_URL"] !== variables["QUORATE_URL"]) return;
  updateEnvFile(path, {}, Object.keys(variables));
  // Even an empty .dev.vars makes Wrangler ignore the .env files.
  if (statSync(path).size === 0) rmSync(path);
}

/** Says which Workers use this store instead of their own. */
export function ownStoreNotes(files: readonly string[], command: readonly string[]): string[] {
  return files.flatMap((file) => {
    const config = findOwnStore(file, command);
    if (config === undefined) return [];
    return `The Worker in ${config} has its own store, but until quorate dev ends, QUORATE_URL in ${file} sends its client to the store above. ${TO_USE_OWN_STORE}`;
  });
}

/** The values that `QUORATE_URL` had before the store started. */
interface EarlierUrls {
  readonly exported: string | undefined;
  /** By file. */
  readonly saved: ReadonlyMap<string, string | undefined>;
}

/** Says where `QUORATE_URL` named another store, whose services the app will not find. It quotes no URL, which may contain a password. */
export function otherStoreNotes(url: string, { exported, saved }: EarlierUrls, hasCommand: boolean): string[] {
  const isOther = (earlier: string | undefined): boolean => Boolean(earlier) && earlier !== url;
  const sharing = "To share a store, run one quorate dev with an --out for each project";
  const ofFiles = [...saved]
    .filter(([, earlier]) => isOther(earlier))
    .map(([file]) => `Replaced QUORATE_URL in ${file}, which had the address of another quorate dev. ${sharing}`);
  if (!isOther(exported)) return ofFiles;
  const ofExport = hasCommand
    ? "The exported QUORATE_URL names another store, and is replaced for your command. To use that store, run it without quorate dev"
    : "The exported QUORATE_URL names another store, and most programs prefer it to a file. Unset it where you start your app";
  return [ofExport, ...ofFiles];
}
