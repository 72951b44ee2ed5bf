/** File types, which determine how values are escaped. */
import { resolve } from "node:path";
import { CommandError, EXIT } from "../../exit-codes.ts";
import { type Insert, intoText } from "./escaping.ts";
import { intoHaproxy, intoNginx, intoShell, intoToml, intoVariables } from "./quoted-files.ts";
import { intoJson, intoMarkup, intoYaml } from "./structured-files.ts";

interface FileKind {
  readonly insert: Insert;
  /** Absolute paths of such files. The first kind that matches is taken. */
  readonly path: RegExp;
}

const KINDS: Readonly<Record<string, FileKind>> = {
  json: { insert: intoJson, path: /\.json$/ },
  yaml: { insert: intoYaml, path: /\.ya?ml$/ },
  toml: { insert: intoToml, path: /\.toml$/ },
  xml: { insert: intoMarkup, path: /\.(xml|svg)$/ },
  html: { insert: intoMarkup, path: /\.html?$/ },
  env: { insert: intoVariables, path: /(\/|\.)env(\.[\w-]+)?$/ },
  shell: { insert: intoShell, path: /\.(sh|bash)$/ },
  text: { insert: intoText, path: /\.(txt|md)$/ },
  haproxy: { insert: intoHaproxy, path: /haproxy.*\.cfg$/ },
  nginx: { insert: intoNginx, path: /nginx(\/.*|[^/]*\.conf)$/ },
};

export const KIND_NAMES = Object.keys(KINDS);

/**
 * Detects the type of a file.
 * @param explicit the type given by the user. Default: inferred from the file name
 * @throws CommandError
 */
export function insertFor(file: string, explicit: string | undefined): Insert {
  if (explicit !== undefined && !Object.hasOwn(KINDS, explicit))
    throw new CommandError(`--as is ${JSON.stringify(explicit)}; expected one of ${KIND_NAMES.join(", ")}`, EXIT.usage);
  // The patterns have slashes, and Windows ignores case.
  const absolute = process.platform === "win32" ? resolve(file).replaceAll("\\", "/").toLowerCase() : resolve(file);
  const found = explicit === undefined ? Object.values(KINDS).find(({ path }) => path.test(absolute)) : KINDS[explicit];
  if (found !== undefined) return found.insert;
  throw new CommandError(`${file}: cannot infer the file type from the name. Add --as with one of ${KIND_NAMES.join(", ")}`, EXIT.usage);
}
