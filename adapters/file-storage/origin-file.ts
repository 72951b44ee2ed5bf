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
 * What a directory is. Each copy is amnesiac: its member may have forgotten something (core/raft/amnesia.ts).
 *
 *     provenance        meaning                                                   intact   remembers earlier starts
 *     original          the member has last used it, or has regained everything   no       yes
 *     completeCopy      made after a clean stop                                   yes      yes
 *     assumedComplete   trusted by the operator, or from a release before 0.2     yes      no
 *     incompleteCopy    any other copy                                            no       no
 *
 * The other members refuse a copy that remembers its starts if they have met a later one. Without that claim, all voters have to agree,
 * and the most complete copy wins.
 */
type Provenance = "original" | "completeCopy" | "assumedComplete" | "incompleteCopy";

/**
 * Decides whether a member may have forgotten something.
 * @param found the result of `readOriginFile`
 * @returns the number of this start, and what to write into the new origin file
 */
export function openOrigin(
  found: FoundOrigin,
  opening: Opening,
): { readonly boot: number; readonly amnesiac: boolean; readonly origin: OriginFile } {
  const provenance = provenanceOf(found, opening);
  const amnesiac = provenance !== "original";
  const intact = provenance === "completeCopy" || provenance === "assumedComplete";
  const remembersStarts = provenance === "original" || provenance === "completeCopy";

  const boot = amnesiac ? bootOfCopy(opening) : opening.boot;
  const starts = remembersStarts ? [...found.origin.starts] : [];
  if (opening.startId !== undefined) starts.push({ boot, id: opening.startId });
  return { boot, amnesiac, origin: { boot, starts: starts.slice(-STARTS_MAX), stopped: false, intact } };
}

function provenanceOf({ origin, isCopy }: FoundOrigin, opening: Opening): Provenance {
  const hasOriginFile = origin.boot > 0;
  // A directory that no member has used yet, for example a restored one, can be copied to its place.
  const isUnused = opening.isNew || (hasOriginFile && origin.starts.length === 0);
  const isNewCopy = (isCopy || opening.isLogCopy) && !isUnused;
  if (!isNewCopy && !opening.wasAmnesiac) return "original";
  if (opening.trustsCopies) return "assumedComplete";

  // A release before 0.2 raises the boot number of the identity, but leaves the origin file as it is.
  const isOriginCurrent = origin.boot >= opening.boot - 1;
  // The copy was noticed at an earlier start, which has recorded whether it is complete.
  if (!isNewCopy) return isOriginCurrent && origin.intact ? "completeCopy" : "incompleteCopy";
  // Only the log was copied, at an unknown time.
  if (!isCopy) return "incompleteCopy";
  // Releases before 0.2 do not record whether they have stopped cleanly.
  if (!hasOriginFile) return "assumedComplete";
  return isOriginCurrent && origin.stopped ? "completeCopy" : "incompleteCopy";
}

/**
 * The other members ignore a boot number that is lower than the last one, and a copy does not know that one. It may have been that of another
 * copy, so the time decides.
 */
function bootOfCopy({ boot, now, startId = 0 }: Opening): number {
  const isClockLate = now <= boot;
  return isClockLate ? boot + BOOTS_LEAP + (startId % BOOTS_LEAP) : now;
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
