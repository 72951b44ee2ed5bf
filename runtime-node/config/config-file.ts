/**
 * Reads a settings file in YAML, and thereby also in JSON. Names are those of the flags, and lists can be written as YAML lists. etcd's
 * sections `client-transport-security` and `peer-transport-security` are read as the TLS flags.
 */
import { readFileSync } from "node:fs";
import { closest } from "fastest-levenshtein";
import { LineCounter, isMap, isScalar, isSeq, parseDocument } from "yaml";
import type { FileSettings } from "./config.ts";
import { ConfigError } from "./config-error.ts";
import { ETCD_ONLY_FLAGS, formerName, isSatisfied, presentName, whyUnsupported } from "./etcd-flags.ts";
import { decodeText } from "./saved-text.ts";
import { SETTING_NAMES, type SettingName, isDuration, isNested } from "./settings.ts";
import { adviceAt, problemIn } from "./yaml-advice.ts";
import { expandAliases } from "./yaml-aliases.ts";

/** etcd's sections, with the prefix of the flags that their names stand for. */
const SECTIONS: Readonly<Record<string, string>> = { "client-transport-security": "", "peer-transport-security": "peer-" };

/** Names that differ from those of the flags, after the prefix of the section was added. */
const OTHER_NAMES: Readonly<Record<string, string>> = {
  "allowed-hostname": "client-cert-allowed-hostname",
  "peer-allowed-cn": "peer-cert-allowed-cn",
  "peer-allowed-hostname": "peer-cert-allowed-hostname",
};
const flagOf = (prefix: string, written: string): string => {
  const name = `${prefix}${plainName(written)}`;
  return presentName(Object.hasOwn(OTHER_NAMES, name) ? OTHER_NAMES[name]! : name);
};

/** All names that are known at the top level of a file, in lower case and with dashes. */
export function namesInFiles(): string[] {
  const formerNames = SETTING_NAMES.flatMap((name) => formerName(name) ?? []);
  return [...SETTING_NAMES, ...formerNames, ...ETCD_ONLY_FLAGS, ...Object.keys(OTHER_NAMES), ...Object.keys(SECTIONS)];
}

/** @throws ConfigError with file and line; for an unknown name, also with the most similar setting */
export function readConfigFile(path: string): FileSettings {
  let bytes: Buffer;
  try {
    bytes = readFileSync(path);
  } catch (error) {
    throw new ConfigError(`cannot read --config-file ${path}: ${(error as Error).message}`);
  }
  return parseConfig(
    decodeText(bytes, (why) => new ConfigError(`--config-file ${path} ${why}`)),
    path,
  );
}

/** Parses the text of a settings file. @param text with \n as line end @param path for messages */
export function parseConfig(text: string, path: string): FileSettings {
  // Probably a failed copy. With the default settings, the member would bootstrap a new cluster.
  if (text.trim() === "") throw new ConfigError(`${path} is empty: add settings, or start without --config-file to use the defaults`);
  const lines = new LineCounter();
  const document = parseDocument(text, { lineCounter: lines, prettyErrors: false });
  const lineAt = (offset = 0): number => lines.linePos(offset).line;
  const location = (offset?: number): string => `${path} line ${lineAt(offset)}`;
  const problemAt = (offset: number | undefined, why: string): string => {
    const advice = adviceAt(text, lineAt(offset));
    return `${location(offset)}: ${why}${advice === undefined ? "" : ` (${advice})`}`;
  };
  const [broken] = document.errors;
  if (broken !== undefined) throw new ConfigError(`${location(broken.pos[0])}: ${problemIn(text, lineAt(broken.pos[0]), broken)}`);
  const values: Partial<Record<SettingName, string>> = {};
  const locations = new Map<SettingName, string>();
  // Collected and reported together, since a file written for etcd may have several.
  const problems: string[] = [];
  const unset: string[] = [];
  const take = (map: unknown, prefix: string, inSection: boolean): void => {
    if (!isMap(map)) {
      const offset = (map as { range?: readonly number[] } | null)?.range?.[0];
      throw new ConfigError(problemAt(offset, "expected lines such as data-dir: /var/lib/quorate"));
    }
    for (const { key, value } of map.items) {
      const name = isScalar(key) ? String(key.value) : "";
      const offset = isScalar(key) ? key.range?.[0] : undefined;
      const section = Object.hasOwn(SECTIONS, plainName(name)) ? SECTIONS[plainName(name)] : undefined;
      if (!inSection && section !== undefined) {
        // All lines of a section may be comments.
        if (!isNothing(value)) take(value, section, true);
        continue;
      }
      const flag = flagOf(prefix, name);
      const isEmpty = isNothing(value);
      try {
        if (whyUnsupported(flag) !== undefined && isSatisfied(flag, isEmpty ? "" : valueOf(value, name))) continue;
        const setting = nameOf(prefix, name, (why) => problemAt(offset, why));
        if (isEmpty) {
          unset.push(name); // as in etcd's sample of such a file, which has all settings
          continue;
        }
        const before = locations.get(setting);
        if (before !== undefined) throw new ConfigError(`${location(offset)}: ${name} is already set: ${before}`);
        const at = `${location(offset)}: ${name}`;
        locations.set(setting, at);
        const text = isNested(setting) ? JSON.stringify(partsOf(value, at)) : valueOf(value, at);
        // As in etcd, whose files have nanoseconds where flags have a unit.
        values[setting] = isDuration(setting) && /^[0-9]+$/.test(text) ? `${text}ns` : text;
      } catch (error) {
        if (!(error instanceof ConfigError)) throw error;
        problems.push(error.message);
      }
    }
  };
  const [contents] = expandAliases([document], (offset, why) => new ConfigError(problemAt(offset, why)));
  if (!isNothing(contents)) take(contents, "", false);
  if (problems.length > 0) throw new ConfigError(problems.join("\n"));
  if (unset.length > 0) return { values, locations, warnings: [`${path} has no value for ${unset.join(", ")}: the defaults apply`] };
  return { values, locations, warnings: locations.size === 0 ? [`${path} has no settings, only comments: the defaults apply`] : [] };
}

const isNothing = (value: unknown): boolean => value === null || (isScalar(value) && value.value === null);

/** Names are case-insensitive, as in etcd, and may use underscores like variables. */
const plainName = (name: string): string => name.trim().toLowerCase().replaceAll("_", "-");

/** @param problem adds the location to a message */
function nameOf(prefix: string, written: string, problem: (why: string) => string): SettingName {
  const name = flagOf(prefix, written);
  const found = SETTING_NAMES.find((one) => one === name);
  if (found !== undefined) return found;
  const reason = whyUnsupported(name);
  if (reason !== undefined) throw new ConfigError(problem(`${written} is not supported: ${reason}`));
  throw new ConfigError(problem(`${written} is not a setting; did you mean ${closest(name, SETTING_NAMES)}?`));
}

/** Converts a YAML value to the text of a flag. @throws ConfigError for a value that no flag can have */
function valueOf(value: unknown, what: string): string {
  // Numbers keep their spelling: a name such as 007 must not become 7.
  if (isScalar(value) && value.value !== null) return typeof value.value === "number" ? value.source! : String(value.value);
  if (isSeq(value) && value.items.length > 0) return value.items.map((item) => valueOf(item, what)).join(",");
  if (value === null || isScalar(value)) throw new ConfigError(`${what} has no value: add one, or remove the line`);
  throw new ConfigError(`${what} is invalid; expected text, a number, true or false, or a list of these`);
}

/** Converts a nested YAML value. Scalars become strings with their original spelling. @throws ConfigError */
function partsOf(value: unknown, what: string): unknown {
  if (isSeq(value)) return value.items.map((item) => partsOf(item, what));
  if (!isMap(value)) return valueOf(value, what);
  return Object.fromEntries(value.items.map(({ key, value: part }) => [valueOf(key, what), partsOf(part, what)]));
}
