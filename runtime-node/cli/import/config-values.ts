/** Reads a file in any format of `quorate import` as the values of a configuration. */
import type { Bytes } from "../../../core/bytes/bytes.ts";
import { configPrefix, keyIn } from "../../../core/recipes/config/config.ts";
import { plainTextOf } from "../../../core/values/text.ts";
import { CommandError, EXIT } from "../../exit-codes.ts";
import { base64Of, bytesOf } from "../output/printer.ts";
import { printError } from "../../visible-text.ts";
import { namespaceOf } from "./backup-namespaces.ts";
import type { InputFile } from "../../import/input-file.ts";
import { readEnv, readYaml } from "../../import/names.ts";
import { valuesInPrintedJson } from "../../import/printed-config.ts";
import { type Format, SEPARATOR, formatOf, hasEnvName, readSource } from "../../import/read-source.ts";
import type { Source } from "../../import/source.ts";
import { sourceOf } from "../../import/state-source.ts";

/** What to read from a file. */
export interface ConfigFileOptions {
  /** Name of the configuration. */
  readonly name: string;
  /** undefined: detect it. */
  readonly format: Format | undefined;
  /** The store to take from the backup of a cluster. */
  readonly store: string | undefined;
}

/**
 * Returns the values to store, by key. Of an export or backup that has keys of recipes, only this configuration is taken.
 * @throws CommandError if the file is damaged or has no values
 */
export async function readConfigValues(file: InputFile, options: ConfigFileOptions): Promise<Map<string, Bytes>> {
  const source = await openSource(file, options);
  if (source.warning !== undefined) printError(`warning: ${source.warning}`);
  const prefix = configPrefix(options.name);
  const [plain, own] = [new Map<string, Bytes>(), new Map<string, Bytes>()];
  let hasRecipes = false;
  for (const entry of source.entries()) {
    if ("leftOut" in entry) continue;
    const key = bytesOf(entry.key);
    hasRecipes ||= source.isNamed !== true && key.startsWith("/quorate/");
    const ownName = key.startsWith(prefix) ? keyIn(prefix, key) : undefined;
    if (ownName !== undefined) own.set(ownName, bytesOf(entry.value));
    if (!hasRecipes) plain.set(key, bytesOf(entry.value));
  }
  const values = hasRecipes ? own : new Map([...plain].map(([key, value]) => [nameOf(file, key as Bytes), value]));
  if (values.size > 0) return values;
  throw new CommandError(`${file.name} has no values for the configuration ${JSON.stringify(options.name)}`, EXIT.input);
}

function nameOf(file: InputFile, key: Bytes): string {
  const name = plainTextOf(key);
  if (name === undefined) throw new CommandError(`${file.name} has a key that is not UTF-8 text`, EXIT.input);
  return name;
}

async function openSource(file: InputFile, { format: given, store }: ConfigFileOptions): Promise<Source> {
  const format = given ?? (await formatOf(file));
  if (format === "yaml") return (given === undefined ? printedSource(file) : undefined) ?? readYaml(file, SEPARATOR, { keepsTypes: true });
  if (format === "env") return readEnv(file, { keepsTypes: true, isGuessed: given === undefined && !hasEnvName(file) });
  const whole = await readSource(file, format);
  if (!whole.namespaces?.size) return whole;
  const advice = "Select one with the path /ns/NAME in --endpoints, where the default store is named default";
  if (store === undefined) throw new CommandError(`${file.name} has several stores. ${advice}`, EXIT.usage);
  const saved = namespaceOf(whole, store, advice);
  return saved === undefined ? whole : sourceOf(saved, `namespace ${store} of the backup`);
}

/** The output of `config get` with `-w json` or `-w fields` is valid YAML, but its top-level names are not the keys. */
function printedSource(file: InputFile): Source | undefined {
  const text = file.text();
  if (/^"revision" : \d+\n/.test(text))
    throw new CommandError(`${file.name} has an unsupported format (-w fields): run quorate config get with -w json`, EXIT.input);
  const values = valuesInPrintedJson(text);
  return values && { isNamed: true, entries: () => [...values].map(([key, value]) => ({ key: base64Of(key), value: btoa(value) })) };
}
