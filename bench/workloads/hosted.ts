/**
 * A hosted store in workerd: requests through a Worker's binding and over HTTP, with the same client; the rows that common operations
 * write; and the line counts of the runtimes. The last two are compared with the first release.
 */
import { copyFileSync, mkdirSync, readFileSync, readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { connect } from "../../client/client.ts";
import { FIRST_RELEASE, hasRelease, unpackRelease } from "../../test/helpers/release.ts";
import { startQuorateWorker } from "../../test/helpers/start-quorate-worker.ts";
import { median } from "../load/load-result.ts";
import type { Progress, Row } from "../row.ts";

export interface HostedOptions {
  readonly rounds: number;
  readonly seconds: number;
  readonly progress: Progress;
}

const ROOT = join(import.meta.dirname, "..", "..");
/** Requests at a time. */
const LOOPS = 8;
const OPERATIONS_COUNTED = 12;
/** Services renew after a third of their time to live, and not each renewal writes a row. */
const HEARTBEAT_MS = 1_000;
const SERVICE_TTL = "3s";

export async function hosted(options: HostedOptions): Promise<Row[]> {
  const rows = [...(await byBinding(options)), ...(await rowsOf("this release", ROOT)), ...linesOf("this release", ROOT)];
  if (!hasRelease(FIRST_RELEASE)) return rows;
  const first = unpackRelease(FIRST_RELEASE);
  return [...rows, ...(await rowsOf("the first release", first)), ...linesOf("the first release", first)];
}

// ---- Requests

async function byBinding({ rounds, seconds, progress }: HostedOptions): Promise<Row[]> {
  const server = await startQuorateWorker({ entry: join(ROOT, "bench", "load", "binding-load.ts") });
  const q = connect(server.url);
  const rows: Row[] = [];
  try {
    for (const operation of ["put", "get"] as const) {
      const took: Record<"binding" | "HTTP", number[][]> = { binding: [], HTTP: [] };
      for (let round = 0; round < rounds; round++) {
        const reply = await fetch(`${server.url}/load?act=${operation}&seconds=${seconds}&loops=${LOOPS}`, { method: "POST" });
        took.binding.push((await reply.json()) as number[]);
        took.HTTP.push(await overHttp((key) => (operation === "put" ? q.kv.put(key, "value") : q.kv.get(key)), seconds));
        progress(`${operation}: ${took.binding.at(-1)!.length} by the binding, ${took.HTTP.at(-1)!.length} over HTTP`);
      }
      for (const [by, all] of Object.entries(took)) {
        const workload = `a hosted store by ${by}, ${LOOPS} requests at a time`;
        rows.push({ workload, measure: `${operation}/s`, ours: median(all.map(({ length }) => length / seconds)), etcd: undefined });
        rows.push({ workload, measure: `${operation} p50 ms`, ours: median(all.map(median)), etcd: undefined });
      }
    }
  } finally {
    await server.stop();
  }
  return rows;
}

/** @returns the duration of each request in milliseconds */
async function overHttp(operation: (key: string) => Promise<unknown>, seconds: number): Promise<number[]> {
  const until = performance.now() + 1_000 * seconds;
  const took: number[] = [];
  const loop = async (own: number): Promise<void> => {
    for (let n = 0, began = performance.now(); began < until; n++) {
      await operation(`k${own}-${n % 100}`);
      const now = performance.now();
      took.push(now - began);
      began = now;
    }
  };
  await Promise.all(Array.from({ length: LOOPS }, (_, own) => loop(own)));
  return took;
}

// ---- Rows

/** @param folder with the sources of a release */
async function rowsOf(release: string, folder: string): Promise<Row[]> {
  const entry = join(folder, "bench", "load", "row-counter.ts");
  if (folder !== ROOT) {
    mkdirSync(dirname(entry), { recursive: true });
    copyFileSync(join(ROOT, "bench", "load", "row-counter.ts"), entry);
  }
  const server = await startQuorateWorker({ entry });
  const ask = async (method: string, path: string, body?: object): Promise<unknown> => {
    const headers = { "content-type": "application/json", "quorate-secret": "a secret of some length" };
    const reply = await fetch(server.url + path, { method, headers, ...(body !== undefined && { body: JSON.stringify(body) }) });
    const text = await reply.text();
    if (!reply.ok) throw new Error(`${method} ${path}: ${reply.status} ${text}`);
    return text === "" ? undefined : JSON.parse(text);
  };
  const operations: Readonly<Record<string, () => Promise<unknown>>> = {
    "write of a key": () => ask("PUT", "/v1/kv/a", { any: 1 }),
    "lock, taken and released": async () => {
      const { lease } = (await ask("POST", "/v1/locks/l?ttl=60s")) as { readonly lease: string };
      await ask("DELETE", `/v1/locks/l/${lease}`);
    },
    "heartbeat of a service": async () => {
      await new Promise((resolve) => setTimeout(resolve, HEARTBEAT_MS));
      await ask("POST", "/v1/services/web/1/heartbeat");
    },
  };
  const rows: Row[] = [];
  for (const [name, operation] of Object.entries(operations)) {
    if (name.startsWith("heartbeat")) await ask("PUT", `/v1/services/web/1?ttl=${SERVICE_TTL}`, { address: "10.0.0.1", port: 80 });
    await operation();
    const before = (await ask("GET", "/rows-written")) as number;
    for (let n = 0; n < OPERATIONS_COUNTED; n++) await operation();
    const written = ((await ask("GET", "/rows-written")) as number) - before;
    rows.push({ workload: `rows written by ${release}`, measure: name, ours: written / OPERATIONS_COUNTED, etcd: undefined });
  }
  await server.stop();
  return rows;
}

// ---- Lines

function linesOf(release: string, folder: string): Row[] {
  return ["runtime-node", "runtime-worker", "runtime-browser"].map((runtime) => {
    const files = readdirSync(join(folder, runtime), { recursive: true, encoding: "utf8" });
    const sources = files.filter((name) => name.endsWith(".ts") && !/\.(test|d)\.ts$/.test(name));
    const lines = sources.reduce((sum, name) => sum + readFileSync(join(folder, runtime, name), "utf8").split("\n").length - 1, 0);
    return { workload: `lines of ${release}`, measure: runtime, ours: lines, etcd: undefined };
  });
}
