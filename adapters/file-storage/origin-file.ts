/**
 * The origin file shows whether the directory is still the one that the member last used, or a copy of it. A copy may be older than what the
 * member has promised since (core/raft/amnesia.ts). The file describes itself: a copy has the same text, but is another file.
 *
 *     quorate origin 1
 *     file b1797749040256 i4211081     (see `OpenFile.marks`; there may be none)
 *     boot 3                           (of the identity, when this was written)
 *     start 2 6313874010334107         (boot number and random number of the latest starts, oldest first; up to 8 lines)
 *     start 3 811237744120934
 *     stopped                          (only after a clean stop, if the directory contains everything that the member has promised)
 *     intact                           (only in a copy of such a directory, until the member votes again)
 *     crc32 9128f54d                   (of all bytes before this line)
 *
 * It is replaced as a whole at each start and after a clean stop. Releases before 0.2 ignore it. Their starts show as a higher boot number
 * in the identity.
 */
import { crc32 } from "node:zlib";
import type { Start } from "../../core/replica/log-storage-port.ts";
import type { FileSystem } from "./file-system.ts";
import { IDENTITY_NAME } from "./identity-file.ts";
import { replaceFile } from "./replaced-file.ts";

export const ORIGIN_NAME = "origin";
/** As many as a member may make while another one is away, without making that one doubt it. */
const STARTS_MAX = 8;
const BYTES_MAX = 4096;
/** By how much the boot number of a copy grows at least if the clock is late. The original has not been started that often since. */
const BOOTS_LEAP = 1 << 20;

export interface OriginFile {
  readonly boot: number;
  /** Empty if the directory was only used by tools. */
  readonly starts: readonly Start[];
  /** The member has stopped cleanly, and the directory contains everything that it has promised. */
  readonly stopped: boolean;
  /** The directory is a copy of a stopped one. */
  readonly intact: boolean;
}

/** A directory that is being opened. */
export interface Opening {
  /** Number of this start, if the directory is no copy. */
  readonly boot: number;
  /** Milliseconds since 1970. */
  readonly now: number;
  /** Undefined if a tool opens the directory. */
  readonly startId: number | undefined;
  /** It has no identity yet. */
  readonly isNew: boolean;
  /** An earlier start has found that something may be lost, and has not regained it. */
  readonly wasAmnesiac: boolean;
  /** See `FileLogStorageOptions.trustsCopies`. */
  readonly trustsCopies: boolean;
  /** The log is a copy (latest-file.ts), even if the origin file is not. */
  readonly isLogCopy: boolean;
}

/**
 * Decides whether a member may have forgotten something (core/raft/amnesia.ts).
 * @param found the result of `readOriginFile`
 * @returns the number of this start, and what to write into the new origin file
 */
export function openOrigin(
  { origin, isCopy }: FoundOrigin,
  { boot, now, startId, isNew, wasAmnesiac, trustsCopies, isLogCopy }: Opening,
): { readonly boot: number; readonly amnesiac: boolean; readonly origin: OriginFile } {
  // A directory that no member has used yet, for example a restored one, can be copied to its place.
  const isUsed = origin.starts.length > 0 || origin.boot === 0;
  const isCopied = (isCopy || isLogCopy) && !isNew && isUsed;
  const amnesiac = isCopied || wasAmnesiac;
  // If the boot number of the identity is higher, a release before 0.2, which does not write this file, has used the directory since.
  const isCurrent = origin.boot >= boot - 1;
  // If only the log was copied, the time of the copy is unknown.
  const isComplete = isCurrent && (isCopied ? isCopy && origin.stopped : origin.intact);
  // Releases without this file do not note whether they have stopped in order.
  const mayBeComplete = isCopied && isCopy && origin.boot === 0;
  const intact = amnesiac && (isComplete || mayBeComplete || trustsCopies);
  // The other members ignore a boot number that is lower than the last one, and a copy does not know that one. It may have been that of another
  // copy, so the time decides.
  const next = !amnesiac ? boot : now > boot ? now : boot + BOOTS_LEAP + ((startId ?? 0) % BOOTS_LEAP);
  // The others would refuse a copy that claims to remember everything, and of which they have met a later start. With `trustsCopies`, that
  // does not matter: all voters have to agree, and the most complete copy wins.
  const known = amnesiac && (!isComplete || trustsCopies) ? [] : origin.starts;
  const starts = startId === undefined ? known : [...known, { boot: next, id: startId }];
  return { boot: next, amnesiac, origin: { boot: next, starts: starts.slice(-STARTS_MAX), stopped: false, intact } };
}

function format({ boot, starts, stopped, intact }: OriginFile, marks: readonly string[]): string {
  const lines = ["quorate origin 1", ["file", ...marks].join(" "), `boot ${boot}`];
  for (const start of starts) lines.push(`start ${start.boot} ${start.id}`);
  if (stopped) lines.push("stopped");
  if (intact) lines.push("intact");
  const body = `${lines.join("\n")}\n`;
  return `${body}crc32 ${crc32(body).toString(16).padStart(8, "0")}\n`;
}

const LINES =
  /^quorate origin 1\nfile((?: \w+)*)\nboot (\d{1,15})\n((?:start \d{1,15} \d{1,16}\n)*)(stopped\n)?(intact\n)?crc32 [0-9a-f]{8}\n$/;

/** @returns undefined if the text is damaged */
function parse(text: string): { readonly marks: readonly string[]; readonly origin: OriginFile } | undefined {
  const match = LINES.exec(text);
  if (match === null) return undefined;
  const [, file = "", boot, lines = "", stopped, intact] = match;
  const marks = file.split(" ").slice(1);
  const starts = [...lines.matchAll(/start (\d+) (\d+)/g)].map(([, at, id]) => ({ boot: Number(at), id: Number(id) }));
  const origin = { boot: Number(boot), starts, stopped: stopped !== undefined, intact: intact !== undefined };
  return format(origin, marks) === text ? { marks, origin } : undefined;
}

/**
 * Whether the marks are those of two files. Compares the strongest kind that both have. Without a common kind, nothing shows that the files
 * differ.
 */
export function differ(before: readonly string[], now: readonly string[]): boolean {
  for (const mark of before) {
    const same = now.find((one) => one[0] === mark[0]);
    if (same !== undefined) return same !== mark;
  }
  return false;
}

/** What `readOriginFile` has found. */
export interface FoundOrigin {
  readonly origin: OriginFile;
  readonly isCopy: boolean;
  /** What is wrong with the file; null if nothing. A damaged file proves nothing, and copying does not damage it. */
  readonly damage: string | null;
}

/** For a directory without this file, which is new, or was only used by releases before 0.2. */
export const NOTHING_FOUND: FoundOrigin = { origin: { boot: 0, starts: [], stopped: false, intact: false }, isCopy: false, damage: null };

/** Examines a directory that was only used by releases without this file. Only some tools leave a trace when they copy it. */
export async function withoutOriginFile(fileSystem: FileSystem, directory: string): Promise<FoundOrigin> {
  const file = await fileSystem.open(`${directory}/${IDENTITY_NAME}`, "read");
  try {
    return { ...NOTHING_FOUND, isCopy: await file.hasCopiedTimes() };
  } finally {
    await file.close();
  }
}

/** Reads the file, and compares its actual marks with the recorded ones. */
export async function readOriginFile(fileSystem: FileSystem, directory: string): Promise<FoundOrigin> {
  const file = await fileSystem.open(`${directory}/${ORIGIN_NAME}`, "read");
  try {
    const buffer = Buffer.alloc(BYTES_MAX);
    const parsed = parse(buffer.toString("latin1", 0, await file.read(buffer, 0)));
    if (parsed === undefined) return { ...NOTHING_FOUND, damage: `${directory}/${ORIGIN_NAME}: was damaged, and is written anew` };
    return { origin: parsed.origin, isCopy: differ(parsed.marks, await file.marks()), damage: null };
  } finally {
    await file.close();
  }
}

/** The file is durable when the promise resolves. */
export async function writeOriginFile(fileSystem: FileSystem, directory: string, origin: OriginFile): Promise<void> {
  await replaceFile(fileSystem, `${directory}/${ORIGIN_NAME}`, async (file) => format(origin, await file.marks()));
}
