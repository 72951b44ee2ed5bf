/** V8 flags for the `quorate` command. They affect the whole process, so `startServer` never sets them. */
import { availableParallelism } from "node:os";
import { getHeapSpaceStatistics, setFlagsFromString } from "node:v8";
import { TICKER_MS, onTick } from "./ticker.ts";

/** Both semi-spaces together. A larger young generation has longer pauses, and a smaller one promotes objects just before they die. */
const YOUNG_BYTES_MAX = 16 * 2 ** 20;
/** A member is idle while it uses less than `IDLE_CPU_MS` of CPU time in each period of `IDLE_MS`. */
const IDLE_MS = 1_000;
const IDLE_CPU_MS = 50;
/** Older versions lack some of the flags. */
const IS_V8_13 = Number.parseInt(process.versions.v8, 10) >= 13;

/** Call once, before the server's modules are loaded. */
export function tuneForStartup(): void {
  // With the defaults, a single client needs about 7,000 requests until the write path is optimized.
  if (IS_V8_13) tuneBothCompilers();
  else setFlagsFromString("--invocation-count-for-turbofan=1000"); // Node 22 has no Maglev
  // Loading alone would grow it to 64 MiB, and V8 would then delay its first full collection until the heap has over 300 MiB.
  allowYoungGrowth(false);
}

/** Call once, when the member is ready. These flags would slow down recovery, where most new objects stay alive. */
export function tuneForRequests(): void {
  // By default, the old generation grows to four times its live size. It holds only the index here, so collecting earlier is cheap.
  setFlagsFromString("--heap-growing-percent=100");
  if (IS_V8_13) limitBackgroundThreads();
  releaseMemoryWhenIdle();
}

/** Stops or resumes the growth of the young generation. Commands that only stream data gain nothing from a large one. */
export function allowYoungGrowth(isAllowed: boolean): void {
  setFlagsFromString(`--semi-space-growth-factor=${isAllowed ? 2 : 1}`);
}

/**
 * Lets the young generation grow to its limit. V8 reads `--max-semi-space-size` only at launch, so this polls the size.
 * Call once, after the modules are loaded: V8 uses its code cache only with the flags that it was written with.
 */
export function limitYoungGeneration(): void {
  let mayGrow = true;
  allowYoungGrowth(mayGrow);
  onTick(TICKER_MS, () => {
    const young = getHeapSpaceStatistics().find(({ space_name }) => space_name === "new_space");
    const isSmall = young !== undefined && young.space_size < YOUNG_BYTES_MAX;
    if (isSmall !== mayGrow) allowYoungGrowth((mayGrow = isSmall));
  });
}

/** Optimizes early with Maglev, which takes a fraction of TurboFan's time, so that TurboFan can wait. */
function tuneBothCompilers(): void {
  setFlagsFromString("--invocation-count-for-maglev=100");
  // By default, a function waits another 500 calls whenever it meets a new type, as each does at first. V8 divides by this, so not 0.
  setFlagsFromString("--minimum-invocations-after-ic-update=20");
  // With fewer calls, TurboFan compiles hundreds of functions that gain little. With more, single writes stay slow for longer.
  setFlagsFromString("--invocation-count-for-turbofan=3000");
  // Maglev's thread frees finished jobs only when its queue is empty. The first load queues hundreds: 100 MB, which malloc then keeps.
  setFlagsFromString("--no-maglev-destroy-on-background");
}

/** On a small machine, V8's threads take cores from requests, and a parallel scavenge waits for helpers that were preempted. */
function limitBackgroundThreads(): void {
  setFlagsFromString("--no-parallel-scavenge");
  const cores = availableParallelism();
  if (cores <= 4) for (const compiler of ["maglev", "turbofan"]) setFlagsFromString(`--concurrent-${compiler}-max-threads=1`);
  // This leaves the collector one helper thread. The flag for their number is only read at launch.
  if (cores <= 2) setFlagsFromString("--optimize-gc-for-battery");
}

/**
 * V8 shrinks the heap of an idle program, but heartbeats make a member look busy. `--optimize-for-size` shrinks it anyway, and does not
 * affect compiled code. Under load it causes full collections, so it is cleared as soon as load returns.
 */
function releaseMemoryWhenIdle(): void {
  let isIdle = false;
  let [usage, sinceMs] = [process.cpuUsage(), performance.now()];
  onTick(TICKER_MS, () => {
    const elapsedMs = performance.now() - sinceMs;
    const { user, system } = process.cpuUsage(usage);
    const cpuMs = (user + system) / 1_000;
    const isBusy = cpuMs > IDLE_CPU_MS;
    if (!isBusy && elapsedMs < IDLE_MS) return;
    [usage, sinceMs] = [process.cpuUsage(), performance.now()];
    if (isIdle !== isBusy) return;
    isIdle = !isBusy;
    setFlagsFromString(`--${isIdle ? "" : "no-"}optimize-for-size`);
  });
}
