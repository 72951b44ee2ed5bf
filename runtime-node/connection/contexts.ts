/**
 * Contexts: named connection settings of clusters, saved in a file of the user. Variables take precedence over the chosen context, and
 * flags over variables.
 *
 * The file is `quorate/contexts.json` in the configuration directory ($XDG_CONFIG_HOME, otherwise ~/.config). Only its owner can read it.
 * Source: https://specifications.freedesktop.org/basedir-spec/latest/
 */
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { withoutQuotes } from "../config/quotes.ts";
import { decodeText } from "../config/saved-text.ts";
import { makeFolder } from "../make-folder.ts";
import { CommandError, EXIT } from "../exit-codes.ts";

/** Values of flags, by commander's attribute names. */
export type ContextValues = Readonly<Record<string, string | boolean>>;

export interface Contexts {
  /** The context that is used without --context. */
  readonly current?: string;
  readonly contexts: Readonly<Record<string, ContextValues>>;
}

type Environment = Readonly<Record<string, string | undefined>>;

export function contextsFile(environment: Environment): string {
  const folder = environment["XDG_CONFIG_HOME"];
  return join(folder === undefined || folder === "" ? join(homedir(), ".config") : folder, "quorate", "contexts.json");
}

/** Reads the contexts; none if the file does not exist. @throws CommandError for an unreadable file */
export function readContexts(environment: Environment): Contexts {
  const path = contextsFile(environment);
  try {
    const found = JSON.parse(decodeText(readFileSync(path), (why) => new Error(`it ${why}`))) as Partial<Contexts> | null;
    // No prototype, so that `constructor` is not mistaken for a context.
    return { ...found, contexts: Object.assign(Object.create(null) as Record<string, ContextValues>, found?.contexts) };
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return { contexts: Object.create(null) as Contexts["contexts"] };
    throw new CommandError(`cannot read the contexts in ${path}: ${(error as Error).message}`, EXIT.usage);
  }
}

/** Makes file paths absolute, so that the settings work from any directory. */
export function asStored(values: ContextValues): ContextValues {
  const isPath = (name: string): boolean => ["cacert", "cert", "key", "tokenFile"].includes(name);
  return Object.fromEntries(
    Object.entries(values).map(([name, value]) => [name, isPath(name) && value !== "" ? resolve(String(value)) : value]),
  );
}

/** Replaces the file atomically. */
export function writeContexts(environment: Environment, contexts: Contexts): void {
  const path = contextsFile(environment);
  makeFolder(dirname(path), 0o700);
  writeFileSync(`${path}.new`, `${JSON.stringify(contexts, null, 2)}\n`, { mode: 0o600 });
  renameSync(`${path}.new`, path);
}

/** The settings of the chosen context; empty if none is chosen. @throws CommandError for an unknown context */
export function contextValues(named: string | undefined, environment: Environment): ContextValues {
  const { current, contexts } = readContexts(environment);
  const name = named ?? withoutQuotes(environment["QUORATE_CONTEXT"] ?? current ?? "");
  if (name === "") return NO_CONTEXT;
  const found = contexts[name];
  if (found === undefined) throw new CommandError(unknownContext(name, contexts), EXIT.usage);
  return found;
}

export function unknownContext(name: string, contexts: Contexts["contexts"]): string {
  const names = Object.keys(contexts);
  return `unknown context ${JSON.stringify(name)}; existing contexts: ${names.length === 0 ? "none" : names.join(", ")}`;
}

/** The values if no context is in use. Compared by identity, because a context may be empty too. */
export const NO_CONTEXT: ContextValues = {};
