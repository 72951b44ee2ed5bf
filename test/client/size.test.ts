/** The client's size in a bundle for edge platforms: minified, in one file, and compressed with gzip. */
import { gzipSync } from "node:zlib";
import { join } from "node:path";
import { build } from "esbuild";
import { describe, expect, test } from "vitest";
import { PROJECT_ROOT } from "../helpers/start-quorate.ts";

const CORE_BYTES_MAX = 10_240;

async function bundle(code: string): Promise<string> {
  const { outputFiles } = await build({
    stdin: { contents: code, resolveDir: join(PROJECT_ROOT, "client"), loader: "ts" },
    bundle: true,
    minify: true,
    write: false,
    format: "esm",
    platform: "neutral",
    target: "es2022",
    // The equivalent of `sideEffects` in package.json, which applies only to the built files.
    plugins: [{ name: "no-side-effects", setup: (at) => at.onResolve({ filter: /\.ts$/ }, resolveSource) }],
  });
  return outputFiles[0]!.text;
}

function resolveSource({ path, resolveDir }: { readonly path: string; readonly resolveDir: string }) {
  return { path: join(resolveDir, path), sideEffects: false };
}

const gzipped = (code: string): number => gzipSync(code, { level: 9 }).length;
const using = (names: string): string => `export { ${names} } from "./client.ts";`;

/** What each adds to the core: at most so many bytes, and the functions. */
const RECIPES: Readonly<Record<string, readonly [number, string]>> = {
  lock: [3_460, "acquireLock, tryLock, withLock"],
  locks: [4_070, "acquireLocks"],
  "read-write lock": [3_710, "acquireRead, acquireWrite"],
  semaphore: [3_460, "acquirePermits, tryPermits"],
  barrier: [2_275, "closeBarrier, openBarrier, waitAtBarrier"],
  rendezvous: [2_275, "enterRendezvous"],
  fence: [425, "checkFence"],
  election: [4_110, "campaign, observeElection, runAsLeader"],
  session: [1_160, "Session"],
  "typed topic": [1_460, "Topic"],
  counter: [1_040, "addToCounter, readCounter, Sequence"],
  tokens: [1_120, "attenuate, presign, readToken"],
  topic: [1_250, "publish, subscribe, readCursor, moveCursor"],
  "queue, where messages are put": [360, "enqueue"],
  "queue, where they are taken": [1_010, "takeMessages, acknowledge, extendMessage, rejectMessage, untilWorthIt"],
  task: [1_485, "directTask, reportProgress, taskState"],
  limiter: [1_620, "Limiter"],
  pools: [3_020, "Pool, watchPool, Picker"],
  "a node of a pool": [2_910, "PoolMember"],
  config: [2_965, "publishConfig, readConfig, subscribeConfig, rollBackConfig, NearConfig, acknowledgeConfig, whenRolledOut"],
  "typed config": [2_875, "Config"],
  services: [4_745, "registerService, listServices, watchServices"],
  groups: [4_720, "Membership, watchGroup, whenSize, assign"],
};

describe("size of the client", async () => {
  const core = gzipped(await bundle(using("connect, fromEnv, json, text, bytes, outcomeOf, isQuorateError")));

  test("of the core", () => {
    console.log(`client: core ${core} bytes`);
    expect(core).toBeLessThanOrEqual(CORE_BYTES_MAX);
  });

  test.each(Object.entries(RECIPES))("of %s in addition to the core", async (name, [bytesMax, names]) => {
    const more = gzipped(await bundle(using(`connect, fromEnv, json, text, bytes, outcomeOf, isQuorateError, ${names}`))) - core;
    console.log(`client: ${name} ${more} bytes over the core`);
    expect(more).toBeGreaterThan(0);
    expect(more).toBeLessThanOrEqual(bytesMax);
  });

  test("of consuming a queue in addition to taking messages", async () => {
    const names = `connect, fromEnv, json, text, bytes, outcomeOf, isQuorateError, ${RECIPES["queue, where they are taken"]![1]}`;
    const taking = gzipped(await bundle(using(names)));
    const more = gzipped(await bundle(using(`${names}, consumeMessages`))) - taking;
    console.log(`client: queue, consuming ${more} bytes over taking`);
    expect(more).toBeLessThanOrEqual(1_800);
  });

  test("unused parts are not included", async () => {
    expect(await bundle(using("connect"))).not.toContain("/quorate/");
  });

  test("of all recipes together", async () => {
    const all = gzipped(await bundle('export * from "./all.ts";'));
    console.log(`client: everything ${all} bytes`);
    expect(all).toBeGreaterThan(core);
  });
});
