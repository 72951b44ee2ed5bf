/**
 * What an open page of the console costs the member, with 10,000 keys in view of which two change each second: processor time beyond what the
 * member needs without the page, and the requests that the page sends. etcd has no console.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Page } from "playwright-core";
import { startChromium } from "../../test/helpers/chromium.ts";
import type { ServerProcess } from "../../test/helpers/start-server.ts";
import { contenders, withServers } from "../contender.ts";
import { median } from "../load/load-result.ts";
import { base64 } from "../load/requests.ts";
import { cpuSeconds } from "../metrics-page.ts";
import type { Progress, Row } from "../row.ts";

const KEYS = 10_000;
/** Number of puts per transaction while filling the store. */
const FILL = 100;
const CHANGE_EVERY_MS = 500;
/** After the store was filled, the member has work left. */
const REST_MS = 15_000;
/** By then, a page has loaded. */
const SETTLE_MS = 4_000;
/** A shorter time could miss the garbage collector, or have only that. */
const SECONDS_MIN = 10;
const PERCENT_MAX = 1;

const PREFIX = "/quorate/services/api/";
/** What the rows call the pages. */
const PAGES = {
  "services/api": "services",
  [`keys/list/${encodeURIComponent(PREFIX)}`]: "keys",
  overview: "overview",
  incident: "incident",
  timeline: "timeline",
};

interface RunOptions {
  readonly rounds: number;
  readonly seconds: number;
  readonly progress: Progress;
}

interface Cost {
  readonly percent: number;
  readonly requests: number;
}

export function openPage({ rounds, seconds, progress }: RunOptions): Promise<Row[]> {
  return withServers([contenders()[0]], [], async ([server]) => {
    for (let first = 0; first < KEYS; first += FILL) await put(server!, first, FILL);
    await sleep(REST_MS);
    const over = new AbortController();
    const changing = change(server!, over.signal);
    const { context } = await startChromium();
    try {
      const page = await context.newPage();
      const costs = new Map<string, Cost[]>(Object.keys(PAGES).map((place) => [place, []]));
      for (let round = 0; round < rounds; round++) {
        for (const [place, found] of costs) {
          await page.goto("about:blank");
          const alone = await costOf(server!, page, seconds);
          await page.goto(`${server!.url}/console/${place}`);
          const { percent, requests } = await costOf(server!, page, seconds);
          found.push({ percent: Math.max(0, percent - alone.percent), requests });
          progress(`${PAGES[place]}: ${percent.toFixed(2)} % of a core, ${alone.percent.toFixed(2)} % without the page`);
        }
      }
      return [...costs].flatMap(([place, found]): Row[] => {
        const workload = `console, ${PAGES[place]} open, ${KEYS.toLocaleString("en-US")} keys`;
        const of = (name: keyof Cost): number => median(found.map((cost) => cost[name]));
        return [
          { workload, measure: "% of a core", ours: of("percent"), etcd: undefined, target: { of: "ours", atMost: PERCENT_MAX } },
          { workload, measure: "requests/min", ours: of("requests"), etcd: undefined },
        ];
      });
    } finally {
      await context.close();
      over.abort();
      await changing;
    }
  });
}

async function costOf(server: ServerProcess, page: Page, seconds: number): Promise<Cost> {
  await sleep(SETTLE_MS);
  let requests = 0;
  const count = (): void => void requests++;
  page.on("request", count);
  const [begunMs, before] = [performance.now(), await cpuSeconds(server)];
  await sleep(Math.max(SECONDS_MIN, seconds) * 1_000);
  const used = (await cpuSeconds(server)) - before;
  const took = (performance.now() - begunMs) / 1_000;
  page.off("request", count);
  return { percent: (100 * used) / took, requests: (60 * requests) / took };
}

async function change(server: ServerProcess, signal: AbortSignal): Promise<void> {
  for (let n = 0; !signal.aborted; n++) {
    await put(server, (n * 997) % KEYS, 1);
    await sleep(CHANGE_EVERY_MS);
  }
}

async function put({ url }: ServerProcess, first: number, count: number): Promise<void> {
  const success = Array.from({ length: count }, (_, n) => {
    const instance = { address: "10.0.0.1", port: 8_080, zone: "eu-1", version: "1.4.2", status: "passing", seen: performance.now() };
    return { request_put: { key: base64(`${PREFIX}api-${first + n}`), value: base64(JSON.stringify(instance)) } };
  });
  const reply = await fetch(`${url}/v3/kv/txn`, { method: "POST", body: JSON.stringify({ success }) });
  if (!reply.ok) throw new Error(`${reply.status} ${await reply.text()}`);
  await reply.text();
}
