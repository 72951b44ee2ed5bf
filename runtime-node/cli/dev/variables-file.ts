/** Chooses the file from which an app reads its variables if it cannot inherit them. */
import { existsSync, readFileSync, statSync } from "node:fs";
import { parseEnv } from "node:util";
import { CommandError, EXIT } from "../exit-codes.ts";

/** Name of the app. It identifies the variables that `quorate dev` has written, even after its folder was deleted. */
export const DEV_APP = "quorate-dev";
const DEV_URL = new RegExp(`^http://127\\.0\\.0\\.1:(\\d+)/ns/${DEV_APP}$`);

/** The port in a `QUORATE_URL` of `quorate dev`; undefined for any other. */
export const devPortOf = (url = ""): number | undefined => Number(DEV_URL.exec(url)?.[1]) || undefined;

/** The default of `--out`; undefined if the command's environment is enough. */
export function defaultVariablesFile(command: readonly string[]): string | undefined {
  const usesWrangler =
    command.some((word) => /\bwrangler\b/.test(word)) || ["toml", "json", "jsonc"].some((type) => existsSync(`wrangler.${type}`));
  if (!usesWrangler) return command.length === 0 ? ".env.local" : undefined;
  // Wrangler ignores the .env files as soon as .dev.vars exists.
  return !existsSync(".dev.vars") && (existsSync(".env") || existsSync(".env.local")) ? ".env.local" : ".dev.vars";
}

/** Refuses a file that has the credentials of another store, which may be their only copy. @throws CommandError */
export function checkNoOtherStore(path: string): void {
  if (statSync(path, { throwIfNoEntry: false })?.isFile() !== true) return;
  const saved = parseEnv(readFileSync(path, "utf8").trimStart()); // also removes a byte order mark
  const names = ["QUORATE_URL", "QUORATE_TOKEN", "QUORATE_SIGNING_SECRET"].filter((name) => saved[name]);
  if (names.length === 0 || devPortOf(saved["QUORATE_URL"]) !== undefined) return;
  throw new CommandError(
    `${path} has the credentials of another store: move ${names.join(", ")} elsewhere, or choose another file with --out`,
    EXIT.usage,
  );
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
