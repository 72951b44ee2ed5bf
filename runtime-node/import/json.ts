/**
 * Reads keys and values as JSON: one per line from `quorate export`, or a document with many from `etcdctl get -w json`, `consul kv export`
 * and the v2 API of etcd. Lines are read one by one; a document with several lines is loaded into memory.
 */
import type { Bytes } from "../../core/bytes/bytes.ts";
import { CommandError, EXIT } from "../exit-codes.ts";
import type { InputFile } from "./input-file.ts";
import { isTree, nodesIn } from "./v2-tree.ts";
import { LEASE_STAYS, type LeftOut, type Pair, type Source } from "./source.ts";

/** One key in the format of any of the three programs. Consul's HTTP API capitalises the names. */
interface Written {
  readonly key?: unknown;
  /** Null or undefined: empty. */
  readonly value?: unknown;
  /** A number that Consul stores for applications. */
  readonly flags?: unknown;
  /** The ID. etcdctl writes it as a number, which loses precision when it is parsed. */
  readonly lease?: unknown;
  /** Time to live of the lease, in seconds. */
  readonly ttl?: unknown;
  /** Only `quorate export` writes it. */
  readonly contentType?: unknown;
}

type Entries = Generator<Pair | LeftOut, void, void>;

export function readJson(file: InputFile): Source {
  return {
    *entries(): Entries {
      let [number, isFirst] = [0, true];
      for (const line of file.lines()) {
        number++;
        if (line.trim() === "") continue;
        if (isFirst && startsDocument(line)) return yield* entriesIn(file.text(), file.name);
        isFirst = false;
        yield* entriesIn(line, `${file.name}, line ${number}`);
      }
    },
  };
}

/** Whether a line starts a multi-line document. */
const startsDocument = (line: string): boolean => /[[{,:]\s*$/.test(line);

/**
 * Whether the first JSON value is a store export rather than arbitrary JSON. Invalid JSON is left to the reader, which reports the error.
 * @param first the first line that is not empty
 */
export function isExport(file: InputFile, first: string): boolean {
  try {
    return isExportValue(JSON.parse(startsDocument(first) ? file.text() : first));
  } catch {
    return true;
  }
}

/** Whether parsed JSON has the form of a store export. */
export function isExportValue(found: unknown): boolean {
  const one = (Array.isArray(found) ? found[0] : found) as Record<string, unknown> | null | undefined;
  if (one === undefined) return true;
  if (typeof one !== "object" || one === null) return false;
  if (isTree(one) || Array.isArray(one["kvs"]) || (one["header"] as Record<string, unknown> | undefined)?.["revision"] !== undefined)
    return true;
  const names = new Set(Object.keys(one).map((name) => name.toLowerCase()));
  return typeof (one["key"] ?? one["Key"]) === "string" && (names.has("value") || names.size === 1);
}

/** Reads the keys in a JSON text. @param location for messages */
function* entriesIn(text: string, location: string): Entries {
  const found = parse(text, location);
  const kvs = (found as { kvs?: unknown } | null)?.kvs;
  if (Array.isArray(found)) {
    const keyEncoding = encodingOfKeys(found, location);
    for (const [at, one] of found.entries()) yield* entryOf(one, `${location}, entry ${at + 1}`, keyEncoding);
  } else if (isTree(found)) yield* nodesIn(found.node, location);
  else if (Array.isArray(kvs)) {
    checkListing(kvs, location);
    for (const [at, one] of kvs.entries()) yield* entryOf(one, `${location}, entry ${at + 1}`, "base64");
  } else if (!isEmptyRange(found)) yield* entryOf(found, location, "base64");
}

/** @throws CommandError for a list that has the form of `etcdctl get -w json`, but would import other values than the store has */
function checkListing(kvs: readonly unknown[], location: string): void {
  const anyHas = (name: string): boolean => kvs.some((one) => (one as Record<string, unknown> | null)?.[name] !== undefined);
  const refusal = (why: string): CommandError => new CommandError(`${location} ${why}. Copy the keys with quorate export`, EXIT.input);
  if (anyHas("modRevision")) throw refusal("is a list of the v1 API, whose keys and values are not base64");
  // An empty value is omitted too, so a list of only such values cannot be told from this.
  if (kvs.length > 0 && !anyHas("value")) throw refusal("has keys but no values, like the output of get --keys-only");
}

/**
 * Consul writes an array with keys as plain text. Lines of `quorate export` that a program has put into an array have base64.
 * @throws CommandError if the keys can be either
 */
function encodingOfKeys(found: readonly unknown[], location: string): "utf8" | "base64" {
  const all = found.map((one) => (one ?? {}) as Record<string, unknown>);
  const keys = all.map(({ key, Key }) => key ?? Key);
  const isConsul = all.some((one) => ["flags", "Flags", "CreateIndex"].some((name) => name in one));
  if (isConsul || !keys.every((key) => key !== "" && isBase64(key))) return "utf8";
  if (keys.length === 0 || keys.some((key) => String(key).endsWith("="))) return "base64";
  throw new CommandError(
    `${location}: the key ${JSON.stringify(keys[0])} can be text or base64. For text, add "flags": 0 to an entry, as Consul does; for base64, write one object per line, as quorate export does`,
    EXIT.input,
  );
}

/** The output of etcdctl if there are no keys. */
const isEmptyRange = (found: unknown): boolean => typeof found === "object" && found !== null && "header" in found;

/** Whether a line is several words of plain text, or a heading such as `[app]` or `== Keys ==`. */
const isTitle = (line: string): boolean =>
  /^(\[[A-Za-z][\w .-]*\]|[^[\]{}":]*\p{L}[^[\]{}":]*\s[^[\]{}":]+|[-=*]{2,}[^"{[]+)\s*$/u.test(line);

function parse(text: string, location: string): unknown {
  try {
    return JSON.parse(text) as unknown;
  } catch (error) {
    // Node's message quotes the text, which may have several lines.
    const why = (error as Error).message.replaceAll(/\s+/g, " ");
    const first = text.trimStart().split("\n", 1)[0]!;
    const isExtra = /^(\/\/|#|```)/.test(first);
    const advice =
      isExtra || isTitle(first) ? `: remove the line ${JSON.stringify(first.trim())}${isExtra ? "" : " if it is a title"}` : "";
    throw new CommandError(
      `${location} is not valid JSON${advice}: ${why}. See quorate import --help for the supported formats; etcdctl needs -w json`,
      EXIT.input,
    );
  }
}

function* entryOf(one: unknown, location: string, keyEncoding: "utf8" | "base64"): Entries {
  const { Key, Value, Flags = 0 } = (one ?? {}) as { readonly [name in "Key" | "Value" | "Flags"]?: unknown };
  const { key = Key, value = Value, flags = Flags, lease = 0, ttl, contentType } = (one ?? {}) as Written;
  if (typeof key !== "string" || key === "") throw new CommandError(`${location} has no key`, EXIT.input);
  if (keyEncoding === "base64" && !isBase64(key)) throw new CommandError(`${location}: the key is not valid base64`, EXIT.input);
  if (!isBase64(value ?? "")) throw new CommandError(`${location}: the value is not valid base64`, EXIT.input);
  if (contentType !== undefined && !isContentType(contentType))
    throw new CommandError(`${location}: the content type must have 1 to 200 printable ASCII characters`, EXIT.input);
  const pair = {
    key: keyEncoding === "base64" ? key : Buffer.from(key).toString("base64"),
    value: (value ?? "") as string,
    ...(contentType !== undefined && { contentType }),
  };
  if (typeof lease === "string" && ttl !== undefined) {
    const ttlSeconds = Number(ttl);
    if (!/^[1-9][0-9]*$/.test(lease) || !Number.isSafeInteger(ttlSeconds) || ttlSeconds < 1)
      throw new CommandError(`${location}: the lease needs a decimal ID and a ttl in whole seconds`, EXIT.input);
    yield { ...pair, lease: { id: lease, ttlSeconds } };
  } else {
    yield pair;
    if (Number(lease) !== 0) yield { leftOut: LEASE_STAYS, of: pair.key };
  }
  if (Number(flags) !== 0) yield { leftOut: "flags of keys", of: pair.key };
}

const isContentType = (text: unknown): text is Bytes => typeof text === "string" && /^[ -~]{1,200}$/.test(text);

const isBase64 = (text: unknown): boolean => typeof text === "string" && text.length % 4 === 0 && /^[A-Za-z0-9+/]*={0,2}$/.test(text);
