/** Converts configuration to a program's environment variables, and to files for secrets. */
import { warnOnce } from "../../../client/warnings.ts";
import { BINARY_VALUE } from "../../../core/recipes/config/values.ts";
import { BinaryValue, type Data } from "../render/sources.ts";

export interface ProgramSettings {
  readonly variables: Readonly<Record<string, string>>;
  /** File contents, by the variable that holds the path. */
  readonly files: Readonly<Record<string, string | Buffer>>;
}

export interface Wanted {
  /** Later configurations take precedence. */
  readonly configs: readonly string[];
  /** Keys whose values are passed as files. */
  readonly fileKeys: readonly string[];
  /** The inherited environment. */
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Inherited variables that the configuration may replace. */
  readonly overridden?: readonly string[];
  /** Inherited variables that take precedence over the configuration. */
  readonly kept?: readonly string[];
}

/** The configuration cannot be passed to a program. */
export class UnusableSettings extends Error {}

/** Values have not been published yet. */
export class MissingSettings extends UnusableSettings {}

/** Variables that allow code injection. */
const LOADERS = /^(LD_\w+|DYLD_\w+|NODE_OPTIONS|BASH_ENV|PYTHON(PATH|HOME|STARTUP)|PERL5(OPT|LIB)|RUBY(OPT|LIB)|JAVA_TOOL_OPTIONS)$/;

/** Whether two settings, or the same part of both, are equal. */
export const isSame = (a: object, b: object): boolean => JSON.stringify(a) === JSON.stringify(b);

/** The variable for a key: `db.max-size` becomes `DB_MAX_SIZE`. Underscores stay: .NET and others read `A__B` as B in the section A. */
export function variableFor(key: string): string {
  return key
    .replaceAll(/[^A-Za-z0-9]+/g, (run) => (/^_+$/.test(run) ? run : "_"))
    .replace(/^(?=\d|$)/, "_")
    .toUpperCase();
}

const stringOrJson = (value: unknown): string => (typeof value === "string" ? value : JSON.stringify(value));

/** @throws UnusableSettings */
export function settingsFor(data: Data, wanted: Wanted): ProgramSettings {
  const keysByVariable = new Map<string, string>();
  const variables: Record<string, string> = {};
  const files: Record<string, string | Buffer> = {};
  for (const [key, value] of mergedValues(data, wanted)) {
    const isFile = wanted.fileKeys.includes(key);
    const isBinary = value instanceof BinaryValue;
    if (isBinary && !isFile) {
      const warning = `ignoring the key ${JSON.stringify(key)}: ${BINARY_VALUE}. Pass it with --file`;
      warnOnce(warning, warning);
      continue;
    }
    const name = variableFor(key) + (isFile ? "_FILE" : "");
    const otherKey = keysByVariable.get(name);
    if (otherKey !== undefined) throw new UnusableSettings(`${otherKey} and ${key} would both be the variable ${name}`);
    keysByVariable.set(name, key);

    const keepsInherited = wanted.environment[name] !== undefined && wanted.kept?.includes(name) === true;
    if (keepsInherited) continue;
    const content = isBinary ? BinaryValue.contentOf(value) : stringOrJson(value);
    checkSetting({ key, name, content, isFile }, wanted);
    if (isFile) files[name] = content;
    else variables[name] = content.toString();
  }
  return { variables, files };
}

/** The values of all configurations, by key. @throws MissingSettings */
function mergedValues(data: Data, { configs, fileKeys }: Wanted): ReadonlyMap<string, unknown> {
  const values = new Map<string, unknown>();
  for (const name of configs) {
    const entries = Object.entries(data.config[name] as object);
    if (entries.length === 0) throw new MissingSettings(`the configuration ${name} has no values`);
    for (const [key, value] of entries) values.set(key, value);
  }
  const missing = fileKeys.find((key) => !values.has(key));
  if (missing !== undefined) throw new MissingSettings(`there is no value ${missing}, which --file names`);
  return values;
}

interface Setting {
  readonly key: string;
  /** The variable that holds the content, or the path of its file. */
  readonly name: string;
  readonly content: string | Buffer;
  readonly isFile: boolean;
}

/** @throws UnusableSettings if the variable must not, or cannot, be set */
function checkSetting({ key, name, content, isFile }: Setting, { environment, overridden = [] }: Wanted): void {
  if (LOADERS.test(name)) throw new UnusableSettings(`${key} would be the variable ${name}, which makes programs run other code`);
  const inherited = environment[name];
  const replacesInherited = inherited !== undefined && (isFile || inherited !== content);
  if (replacesInherited && !overridden.includes(name))
    throw new UnusableSettings(
      `${key} would replace the variable ${name}, which is set already: choose with --override ${name} or --keep ${name}`,
    );
  if (!isFile && content.includes("\0"))
    throw new UnusableSettings(`${key} has a zero byte, which variables cannot have: pass it with --file`);
}
