import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { PATIENCE_MS } from "../../test/helpers/patience.ts";

const run = async (script: string, ...args: readonly string[]): Promise<string> => {
  const module = new URL("thrift.ts", import.meta.url).href;
  const flags = ["--allow-natives-syntax", "--input-type=module", "-e", script, module, ...args];
  return (await promisify(execFile)(process.execPath, flags)).stdout.trim();
};

/** Creates objects that survive a few collections, and prints the size of the young generation in MiB. */
const GROW = `
import { getHeapSpaceStatistics } from "node:v8";
const { beThrifty } = await import(process.argv[1]);
if (process.argv[2] !== "free") beThrifty(Number(process.argv[2]));
const size = () => getHeapSpaceStatistics().find((space) => space.space_name === "new_space").space_size / 2 ** 20;
const kept = [];
for (let turn = 0; turn < 150; turn++) {
  for (let n = 0; n < 1000; n++) kept[(turn * 1000 + n) % 20_000] = Array.from({ length: 20 }, () => ({ n }));
  await new Promise((resolve) => setTimeout(resolve, 10));
}
console.log(size());
`;

test("the young generation grows only under load, and not to its maximum", async () => {
  const [idle, limited, free] = (await Promise.all(["1000000", "0", "free"].map((how) => run(GROW, how)))).map(Number);
  expect(idle).toBeLessThanOrEqual(2);
  expect(limited).toBeGreaterThanOrEqual(16);
  expect(limited).toBeLessThan(free!);
});

/** Prints whether V8 optimizes a busy function at once, and then waits until it does. */
const OPTIMIZE = `
const { beThrifty, expectData } = await import(process.argv[1]);
beThrifty(Number(process.argv[2]));
expectData(Number(process.argv[3]));
const busy = (n) => { let sum = 0; for (let i = 0; i < n; i++) sum += i % 7; return sum; };
const work = () => { for (let turn = 0; turn < 5_000; turn++) busy(1_000); };
%NeverOptimizeFunction(work); // it could take in a copy of the other, which would then never be called again
const BY_TURBOFAN = 1 << 6; // in V8's OptimizationStatus
const isOptimized = () => (%GetOptimizationStatus(busy) & BY_TURBOFAN) !== 0;
work();
console.log(isOptimized());
while (!isOptimized()) {
  work();
  await new Promise((resolve) => setTimeout(resolve, 10));
}
`;

test("V8 optimizes functions only under load", async () => {
  expect(await run(OPTIMIZE, "300", "1000")).toBe("false");
});

test("V8 optimizes functions without any load if a start has much data to apply", async () => {
  expect(await run(OPTIMIZE, "1000000000", "10000000")).toMatch(/true|false/); // it ends only when the function is optimized
});

/** Replaces old objects by new ones, and prints how large the old generation gets in MiB, of which about 40 are in use. */
const REPLACE = `
import { getHeapSpaceStatistics } from "node:v8";
const { beThrifty, expectLoad } = await import(process.argv[1]);
beThrifty(0);
expectLoad();
const size = () => getHeapSpaceStatistics().find((space) => space.space_name === "old_space").space_used_size / 2 ** 20;
const kept = Array.from({ length: 400_000 }, (_, n) => [n, n, n, n]);
let most = 0;
for (let n = 0; n < 6_000_000; n++) {
  kept[n % kept.length] = [n, n, n, n];
  if (n % 100_000 !== 0) continue;
  most = Math.max(most, size());
  await new Promise((resolve) => setImmediate(resolve));
}
console.log(most);
`;

test("the old generation has about as much garbage as data, and not three times as much", async () => {
  // On a busy machine, a collection can end late. V8 alone lets it grow to 330 each time.
  await expect.poll(async () => Number(await run(REPLACE)), { timeout: PATIENCE_MS }).toBeLessThan(120);
});

/** Makes garbage for two seconds, and then only waits until most of its memory was given back. */
const REST = `
const { beThrifty, expectLoad } = await import(process.argv[1]);
beThrifty(0);
expectLoad();
const kept = [];
for (const end = performance.now() + 2_000; performance.now() < end;) {
  for (let n = 0; n < 100_000; n++) kept[n] = [n, n, n, n];
  await new Promise((resolve) => setImmediate(resolve));
}
kept.length = 0;
const most = process.memoryUsage().heapTotal;
while (process.memoryUsage().heapTotal > most / 2) await new Promise((resolve) => setTimeout(resolve, 100));
console.log("given back");
`;

test("memory is given back soon after a load, although timers go on", async () => {
  expect(await run(REST)).toBe("given back");
});

/** Makes hundreds of functions busy at once, as a first load does, and prints the most memory that V8 had outside its heap, in MiB. */
const COMPILE = `
import { getHeapStatistics } from "node:v8";
const { beThrifty, expectData, expectLoad } = await import(process.argv[1]);
beThrifty();
expectLoad();
expectData(Infinity);
const step = (n) => "sum += Math.max(one.a, " + n + ") + one.text.charCodeAt(sum & 3);";
const all = Array.from({ length: 600 }, (_, n) => new Function("one", "let sum = 0;" + step(n).repeat(30) + "return sum;"));
const OPTIMIZED = 1 << 4; // in V8's OptimizationStatus
while (all.some((one) => (%GetOptimizationStatus(one) & OPTIMIZED) === 0)) for (const one of all) one({ a: 1, text: "text" });
console.log(getHeapStatistics().peak_malloced_memory / 2 ** 20);
`;

test("the compiler frees the memory of each job, although many others wait", async () => {
  expect(Number(await run(COMPILE))).toBeLessThan(100); // about 20, and 200 if V8 is left alone
});
