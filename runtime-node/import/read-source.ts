/** Detects the format of an import by its content and its name, unless --format is given. */
import { basename } from "node:path";
import { CommandError, EXIT } from "../exit-codes.ts";
import { isBackup } from "../snapshot/backup-file.ts";
import { isBolt } from "./bolt-file.ts";
import { readEtcdDatabase } from "./etcd-database.ts";
import { readEtcdNamespaces } from "./etcd-state.ts";
import type { InputFile } from "./input-file.ts";
import { isExport, isExportValue, readJson } from "./json.ts";
import { AS_STORED } from "./printed-config.ts";
import { readQuorateBackup } from "./quorate-backup.ts";
import type { Source } from "./source.ts";
import { ZOOKEEPER_MAGIC, readZooKeeperSnapshot } from "./zookeeper-snapshot.ts";

/** Between the names of a path, unless --separator is given. */
export const SEPARATOR = "/";

const READERS = {
  json: readJson,
  yaml: async (file, separator) => (await import("./names.ts")).readYaml(file, separator),
  env: async (file) => (await import("./names.ts")).readEnv(file),
  etcd: async (file) => ({ ...readEtcdDatabase(file), namespaces: await readEtcdNamespaces(file) }),
  zookeeper: readZooKeeperSnapshot,
  quorate: readQuorateBackup,
} as const satisfies Record<string, (file: InputFile, separator: string) => Source | Promise<Source>>;

export type Format = keyof typeof READERS;
export const FORMAT_NAMES = Object.keys(READERS) as readonly Format[];

/** Files that are easily confused with a supported format, by their first bytes, with advice. */
const OTHERS: readonly (readonly [RegExp, string])[] = [
  [
    /^\x82SNAPPY\0/,
    "compressed with Snappy: let ZooKeeper write it with -Dzookeeper.snapshot.compression.method=gz, or without compression",
  ],
  [/^ZKLG/, "a transaction log of ZooKeeper: import the newest version-2/snapshot.N next to it instead"],
  [/^(\[1,0,\{"progname":"SnapshotFormatter|ZNode Details)/, "a text dump of a ZooKeeper snapshot: import the snapshot itself"],
  [/^PK[^ -~]/, "a ZIP archive or a workbook: import the text file in it"],
];

/** Larger files are assumed to be store exports rather than hand-written. */
const NAMES_BYTES_MAX = 16 * 1024 * 1024;
/** Unsupported formats that could be mistaken for supported ones. */
const OTHER_NAMES = /\.(csv|tsv|toml|ini|properties|xml)(\.gz)?$/i;
/** A heading such as `[database]` or `[[servers]]`. */
const SECTION = /^\s*\[\[?[a-z_][\w.\-" ]*\]\]?\s*(#.*)?$/i;

/** Opens a source. @param format undefined: detect it @throws CommandError or QuorateError for a damaged or unknown file */
export async function readSource(file: InputFile, format: Format | undefined, separator = SEPARATOR): Promise<Source> {
  return READERS[format ?? (await formatOf(file))](file, separator);
}

/** Detects the format. @throws CommandError for a file that only resembles a supported one */
export async function formatOf(file: InputFile): Promise<Format> {
  if (isBolt(file)) return "etcd";
  const begin = file.bytes(0, 64);
  if (isBackup(begin)) return "quorate";
  const text = begin.toString("latin1");
  if (text.startsWith(ZOOKEEPER_MAGIC)) return "zookeeper";
  const other = OTHERS.find(([pattern]) => pattern.test(text));
  if (other !== undefined) throw new CommandError(`${file.name} is ${other[1]}`, EXIT.input);
  return file.size > NAMES_BYTES_MAX ? "json" : textFormatOf(file);
}

/** Lines that format detection skips: empty lines, comments and YAML document markers. */
const isIgnorable = (line: string): boolean => /^\s*(#.*|---\s*)?$/.test(line);

/** The format of a file that is one JSON document, with or without comments; otherwise undefined. */
async function documentFormatOf(file: InputFile): Promise<Format | undefined> {
  const { parseCommentedJson } = await import("./json-comments.ts");
  const parsed = parseCommentedJson(file.text());
  if (parsed.kind === "other") return undefined;
  if (parsed.kind === "valid") return isExportValue(JSON.parse(parsed.json)) ? "json" : "yaml";
  throw new CommandError(`${file.name}, line ${parsed.line} is not valid JSON: ${parsed.problem}`, EXIT.input);
}

function errUnsupportedFormat(file: InputFile, format: string): CommandError {
  return new CommandError(`${file.name} has an unsupported format (${format}): convert it to YAML or JSON`, EXIT.input);
}

/** Whether the name of a file says that it is a `.env` file. */
export const hasEnvName = (file: InputFile): boolean => /^\.env(\.|$)|\.env(\.gz)?$/i.test(basename(file.name));

async function textFormatOf(file: InputFile): Promise<Format> {
  const name = basename(file.name).replace(/\.gz$/i, "");
  const otherFormat = OTHER_NAMES.exec(name)?.[1]?.toUpperCase();
  const isYamlName = /\.ya?ml$/i.test(name);
  const isEnvName = hasEnvName(file);
  let first: string | undefined;
  for (const line of file.lines()) {
    first ??= line.trim() === "" ? undefined : line;
    if (line === AS_STORED) return "env";
    if (isIgnorable(line)) continue;
    const isSection = otherFormat === "TOML" ? /^\s*\[/.test(line) : SECTION.test(line);
    if (isSection && !isYamlName && !isEnvName) throw errUnsupportedFormat(file, otherFormat ?? "TOML or INI");
    const mayBeJson = /^\s*[[{/]/.test(line);
    const format = mayBeJson ? await documentFormatOf(file) : undefined;
    if (format !== undefined) return format;
    if (/^\s*[[{]/.test(line) && line === first) return isExport(file, line) ? "json" : "yaml";
    if (isYamlName) return "yaml";
    if (isEnvName) return "env";
    if (otherFormat !== undefined) throw errUnsupportedFormat(file, otherFormat);
    if (/^\s*(export\s+)?[\w.-]+\s*=/.test(line)) return "env";
    return /^("[^"]*"|'[^']*'|[^\s"'`{[][^:]*):(\s|$)/.test(line) ? "yaml" : "json";
  }
  return "json";
}
