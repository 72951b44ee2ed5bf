/**
 * Keeps V8 small until the member has something to do. Most members only wait most of the time, but loading the modules would be enough to
 * let the young generation of the heap grow, and to call for the optimizing compilers, whose code takes 7 MB.
 *
 * The young generation never gets larger than the size at which a collection takes the least time in all. With more, single collections take longer: little of
 * it is in use, but finished HTTP/2 streams are copied all the same (Node 24). With less, many objects are moved to the old generation just
 * before they would be dropped. See docs/performance.md.
 *
 * V8 grows the young generation step by step, and shrinks it when the process is idle. It decides when to grow; this module limits how far.
 * Growing takes several collections, and so usually longer than a beat even under load.
 *
 * After the start, the old generation may double before it is collected. By itself, V8 lets it grow to four times what is in use, for programs whose data is in
 * the heap. Here that is only the index, so a collection takes little, and the memory would stay with a member after every load.
 *
 * When a load is over, V8 waits for an idle program before it gives back the memory that the garbage had. It takes a member for busy that only
 * sends heartbeats, so it is told. It then collects in small steps within ten seconds.
 */
import { readdirSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { getHeapSpaceStatistics, setFlagsFromString } from "node:v8";
import { BEAT_MS, onBeat } from "./ticker.ts";

/** Both halves together, of which one is in use. */
const SIZE_BYTES = 16 * 2 ** 20;
/** Garbage in the old generation before it is collected, as a part of what is in use. */
const OLD_GROWTH_PERCENT = 100;
/** Processor time that a start takes at most if there is little data. */
const START_MS = 1_500;
/** Processor time of a few requests, which is no load yet. */
const SPARE_MS = 15;
/** Part of one processor that a member takes without requests. */
const IDLE_PART = 0.025;

/**
 * Calls after which V8 compiles a function with each of its optimizing compilers; by default 400 and 3,000. A client that writes alone would
 * need seven thousand requests until all that they run is optimized.
 */
const CALLS = { maglev: 100, turbofan: 1_000 };
const IS_RECENT = Number.parseInt(process.versions.v8, 10) >= 13;
/** Maglev is off by default before V8 13, and stays so. */
const COMPILERS = IS_RECENT ? ["maglev", "opt"] : ["opt"];
/** With no more than these, each compiler gets one thread. */
const FEW_PROCESSORS = 4;
/** With no more than these, so does the garbage collector. */
const FEWEST_PROCESSORS = 2;

/** Part of one processor below which a load is over. */
const RESTING_PART = 0.05;
/** Time over which that is measured. */
const REST_MS = 1_000;
/** Part of one processor in a single beat from which on there is a load again. */
const LOADED_PART = 0.3;

/** Data from which on a start is long enough that optimized code is worth its memory. */
const MUCH_BYTES = 2 ** 20;

/** Segments of a new log: the one in use and the next. */
const NEW_SEGMENTS = 2;

/** Processor time that may be used before V8 may grow. */
let allowance = newAllowance(START_MS);
/** Whether V8 is kept small at present. */
let isSmall = false;
let mayGrow = false;
/** Whether V8 gives memory back at present. */
let isResting = false;
/** Processor time since the last beat in which it does. */
let beatOfRest = newAllowance(0);

function newAllowance(ms: number) {
  return { ms, since: process.cpuUsage(), sinceMs: performance.now() };
}

function isUsedUp({ ms, since, sinceMs }: typeof allowance, part: number): boolean {
  const { user, system } = process.cpuUsage(since);
  return (user + system) / 1_000 > ms + (performance.now() - sinceMs) * part;
}

/**
 * Call this before the large modules are loaded.
 * @param startMs processor time that the start may take, in milliseconds
 */
export function beThrifty(startMs = START_MS): void {
  allowance = newAllowance(startMs);
  isSmall = true;
  letGrow(false);
  setOptimizing(false);
  // Maglev's thread frees the memory of finished jobs only when none is waiting. A first load brings hundreds: 100 MB, which the C library keeps.
  if (IS_RECENT) setFlagsFromString("--no-maglev-destroy-on-background");
  onBeat(BEAT_MS, () => {
    if (isSmall && isUsedUp(allowance, IDLE_PART)) endSaving();
    const { space_size: size = SIZE_BYTES } = getHeapSpaceStatistics().find(({ space_name }) => space_name === "new_space") ?? {};
    if ((!isSmall && size < SIZE_BYTES) !== mayGrow) letGrow(!mayGrow);
    // Meanwhile, V8 would rather collect everything at once than let the heap grow, and each request would wait for that.
    if (isResting && isUsedUp(beatOfRest, LOADED_PART)) letRest(false);
    else if (isResting) beatOfRest = newAllowance(0);
  });
  let second = newAllowance(0);
  onBeat(REST_MS, () => {
    if (isUsedUp(second, RESTING_PART) === isResting && !isSmall) letRest(!isResting);
    second = newAllowance(0);
  });
}

function letGrow(on: boolean): void {
  mayGrow = on;
  setFlagsFromString(`--semi-space-growth-factor=${on ? 2 : 1}`);
}

/** The flag has no effect on compiled code. */
function letRest(on: boolean): void {
  isResting = on;
  beatOfRest = newAllowance(0);
  setFlagsFromString(`--${on ? "" : "no-"}optimize-for-size`);
}

/** Keeps the young generation small in a command that passes data on, of which nearly nothing lives long. */
export function passThriftily(): void {
  letGrow(false);
}

function endSaving(): void {
  isSmall = false;
  setOptimizing(true);
  letGrow(true);
}

/**
 * Call this before stored data is applied, which keeps the thread busy, so that no timer could notice the load.
 * @param bytes size of the data
 */
export function expectData(bytes: number): void {
  if (isSmall && bytes > MUCH_BYTES) endSaving();
}

/**
 * The same as soon as the directory is known: whether the member has a full segment of its log, or a snapshot.
 *
 * Not before the modules are loaded: V8 takes compiled code from its cache only with the flags with which it was written, and so each first
 * start with data, or without, would compile everything again.
 */
export function expectDataIn(directory: string): void {
  if (
    namesIn(join(directory, "log")).filter((name) => name.endsWith(".log")).length > NEW_SEGMENTS ||
    namesIn(join(directory, "snapshots")).length > 0
  )
    expectData(Infinity);
}

function namesIn(directory: string): readonly string[] {
  try {
    return readdirSync(directory);
  } catch {
    return []; // the start itself tells what is wrong with it
  }
}

/**
 * Both compilers, since what Maglev compiles while TurboFan is off is never optimized further. Without Maglev, V8 looks at a function again
 * only after the calls that TurboFan wants. So they are few until both are back, or what ran at the start would be compiled last.
 */
function setOptimizing(on: boolean): void {
  for (const compiler of COMPILERS) setFlagsFromString(`--${on ? "" : "no-"}${compiler}`);
  setFlagsFromString(`--invocation-count-for-maglev=${CALLS.maglev}`);
  setFlagsFromString(`--invocation-count-for-turbofan=${on ? CALLS.turbofan : CALLS.maglev}`);
}

/**
 * Call this when the start is over. From then on, a little load is enough to let V8 grow, and garbage is collected sooner. Before, that would
 * only take time, because most of what a start creates stays.
 */
export function expectLoad(): void {
  setFlagsFromString(`--heap-growing-percent=${OLD_GROWTH_PERCENT}`);
  allowance = newAllowance(SPARE_MS);
  leaveProcessors();
}

/**
 * Keeps V8's other threads from holding up requests on a small machine. Little survives a collection of the young generation, so help saves no
 * time, but the main thread waits for a helper that has lost its processor. The compilers would take up to six at once, and a full collection
 * four.
 */
function leaveProcessors(): void {
  if (!IS_RECENT) return;
  setFlagsFromString("--no-parallel-scavenge");
  if (availableParallelism() > FEW_PROCESSORS) return;
  for (const compiler of ["maglev", "turbofan"]) setFlagsFromString(`--concurrent-${compiler}-max-threads=1`);
  // Its only effect is a single helper. The flag that is named after their number is only read before any program runs.
  if (availableParallelism() <= FEWEST_PROCESSORS) setFlagsFromString("--optimize-gc-for-battery");
}
