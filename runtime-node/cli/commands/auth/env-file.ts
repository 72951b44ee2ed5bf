/** Keeps secrets in a file such as `.env.local` or `.dev.vars`, and out of Git. */
import { spawnSync } from "node:child_process";
import { appendFileSync, chmodSync, existsSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { parseEnv } from "node:util";
import { decodeKeepingLineEnds } from "../../../config/saved-text.ts";
import { CommandError, EXIT } from "../../../exit-codes.ts";

type Variables = Readonly<Record<string, string>>;

const OWNER_ONLY = 0o600;

/** @param variables with values that need no quotes */
export function formatVariables(variables: Variables): string {
  return Object.entries(variables)
    .map(([name, value]) => `${name}=${value}\n`)
    .join("");
}

/**
 * Makes sure that the file can take secrets. Call it before any are issued.
 * @returns the variables that it has
 * @throws CommandError
 */
export function prepareEnvFile(path: string): Partial<Variables> {
  const [folder, name] = [dirname(path), basename(path)];
  const git = (...args: string[]): boolean => spawnSync("git", [...args, "--", name], { cwd: folder, stdio: "ignore" }).status === 0;
  if (!existsSync(folder)) throw new CommandError(`the folder of ${path} does not exist`, EXIT.usage);
  const variables = existsSync(path) ? readEnvFile(path) : {};
  if (git("ls-files", "--error-unmatch"))
    throw new CommandError(`${path} is tracked by Git: choose another file for secrets, such as .env.local`, EXIT.usage);
  if (!git("check-ignore")) {
    // Also outside a repository, because the folder may become one.
    const [list, pattern] = [join(folder, ".gitignore"), `/${name.replace(/[\\*?[ ]/g, "\\$&")}`];
    const text = readLines(list);
    if (!text.split(/\r?\n/).some((line) => line === pattern || line === name)) writeFileSync(list, `${text}${pattern}${lineEnding(text)}`);
  }
  appendFileSync(path, "", { mode: OWNER_ONLY });
  chmodSync(path, OWNER_ONLY);
  return variables;
}

/** Reads the variables of a file that must exist. @throws CommandError */
export function readEnvFile(path: string): Partial<Variables> {
  if (!statSync(path).isFile()) throw new CommandError(`${path} is not a file`, EXIT.usage);
  return parseEnv(readLines(path));
}

/** Matches the line of a variable, and captures what precedes its name. */
const linePattern = (name: string): string => `^([ \\t]*(?:export +)?)${name}[ \\t]*=.*`;

/** Sets and removes variables, and keeps all other lines. */
export function updateEnvFile(path: string, variables: Variables, removed: readonly string[] = []): void {
  let text = readLines(path);
  for (const name of removed) text = text.replace(new RegExp(`${linePattern(name)}\\r?\\n`, "gm"), "");
  for (const [name, value] of Object.entries(variables)) {
    const line = new RegExp(linePattern(name), "gm");
    text = line.test(text)
      ? text.replace(line, (_, start: string) => `${start}${name}=${value}`)
      : `${text}${name}=${value}${lineEnding(text)}`;
  }
  writeFileSync(path, text);
}

/** The text of a file with its last line terminated; empty if there is no file. @throws CommandError */
export function readLines(path: string): string {
  if (!existsSync(path)) return "";
  const text = decodeKeepingLineEnds(readFileSync(path), (why) => new CommandError(`${path} ${why}`, EXIT.usage));
  return text === "" || text.endsWith("\n") ? text : text + lineEnding(text);
}

/** The line end that a text uses. */
export function lineEnding(text: string): string {
  return text.includes("\r\n") ? "\r\n" : "\n";
}
