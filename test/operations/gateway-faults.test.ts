/**
 * Breaks the system of docs/getting-started/gateway.md in each way that makes its users' requests fail. Either `doctor` names the cause and
 * a shipped alert fires on the member's metrics, or the troubleshooting page says why the store cannot see it.
 */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { parseEnv } from "node:util";
import { serve } from "@hono/node-server";
import { Hono } from "hono";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { z } from "zod";
import { type FullClient, connectAll } from "../../client/all.ts";
import { config } from "../../quorate-client/hono/config.ts";
import { firingAlerts, hasPromtool } from "../helpers/firing-alerts.ts";
import { freePort } from "../helpers/free-port.ts";
import { quorate } from "../helpers/namespace-lab.ts";
import type { CommandResult } from "../helpers/run-command.ts";
import { PROJECT_ROOT, startQuorate } from "../helpers/start-quorate.ts";
import type { ServerProcess } from "../helpers/start-server.ts";
import { untilTrue } from "../helpers/until-ready.ts";

const MANUAL = readFileSync(join(PROJECT_ROOT, "docs", "operations", "troubleshooting.md"), "utf8");
const GRANTS = {
  gateway: "--allow services:*:read --allow config:gateway:read",
  orders: "--allow services:orders:register",
  prices: "--allow services:prices:register",
};
/** The other findings and alerts depend on this machine. */
const COMPLAINT = /^(bad|warning) +(?!open files|disk|clock).*/gm;
const OF_MACHINE = /Slow|EventLoop|FilesLow/;
const Settings = z.object({ greeting: z.string().min(1).default("hello") });

let store: ServerProcess;
let apps = 0;

/** One deployment of the guide, in an app of its own. */
class Shop {
  readonly name = `shop${++apps}`;
  readonly url = `${store.url}/ns/${this.name}`;
  readonly tokens = { gateway: "", orders: "", prices: "" };
  /** The status with which the programs respond. */
  readonly statuses = { orders: 200, prices: 200 };
  #port = 0;

  admin(line: string, url = this.url, user = "root"): Promise<CommandResult> {
    return quorate(...line.split(" "), "--endpoints", url, "--user", `${user}:pw`);
  }

  async issue(service: keyof typeof GRANTS, flags: string, user = "root"): Promise<void> {
    const { stdout, stderr } = await this.admin(`app ${flags.replace(" ", ` ${this.name} --service ${service} `)}`, store.url, user);
    expect(stdout, stderr).toContain("QUORATE_TOKEN");
    this.tokens[service] = parseEnv(stdout)["QUORATE_TOKEN"]!;
  }

  client(service: keyof typeof GRANTS): FullClient {
    // With a `fetch` of its own, a client shares no cached list with earlier ones.
    return connectAll({ url: this.url, token: this.tokens[service], retry: { attempts: 1 }, fetch: (url, init) => fetch(url, init) });
  }

  async deploy(): Promise<void> {
    const respond = ({ url }: Request): Response =>
      new Response("", { status: this.statuses[url.includes("prices") ? "prices" : "orders"] });
    const server = serve({ fetch: respond, hostname: "127.0.0.1", port: 0 });
    onTestFinished(() => void server.close());
    await once(server, "listening");
    this.#port = (server.address() as AddressInfo).port;
    for (const service of ["gateway", "orders", "prices"] as const) await this.issue(service, `create ${GRANTS[service]}`);
    await this.announceOrders("first");
    const check = { url: "/prices", interval: "1s", renews: true } as const;
    await this.client("prices").services.announce("prices", "main", { url: `http://127.0.0.1:${this.#port}`, check });
  }

  /** The store cannot tell this from a server that sends heartbeats, and a short TTL from one that has crashed. */
  async announceOrders(id: string, { ttl = "1h", ...info }: { ttl?: "1h" | "2s"; weight?: number; port?: number } = {}): Promise<void> {
    await this.client("orders").services.announce("orders", id, { address: "127.0.0.1", port: this.#port, ...info }, { ttl });
  }

  /** Whether a new process of the gateway serves all its routes. A running one would hide some faults for a while. */
  async works(): Promise<boolean> {
    const q = this.client("gateway");
    const app = new Hono().get("/", config(q, "gateway", Settings), (c) => c.text(c.var.config.greeting));
    for (const name of ["orders", "prices"]) app.all(`/${name}/*`, (c) => q.services.fetch(name, { gateway: true })(c.req.raw));
    app.onError((_, c) => c.text("", 500));
    const responses = await Promise.all(["/", "/orders", "/prices"].map(async (path) => app.request(path)));
    return responses.every(({ ok }) => ok);
  }

  async complaints(): Promise<string[]> {
    return (await this.admin("doctor")).stdout.match(COMPLAINT) ?? [];
  }

  /** The alerts that fire on the metrics of the member and of this app. */
  async alerts(): Promise<string[]> {
    const page = await fetch(`${store.url}/metrics`).then(
      (response) => response.text(),
      () => undefined,
    );
    const own = page?.replaceAll(new RegExp(`^.*namespace="shop(?!${apps}").*$`, "gm"), "");
    return (await firingAlerts(own)).filter((name) => !OF_MACHINE.test(name));
  }
}

type Fault = readonly [name: string, cause: (shop: Shop) => Promise<unknown>];

const SEEN: readonly (readonly [...Fault, finding: RegExp, alert: string])[] = [
  [
    "all servers have crashed",
    async (shop) => shop.announceOrders("first", { ttl: "2s", port: await freePort() }),
    /^bad +service orders: down, because its instances have expired: first at/,
    "QuorateServiceDown",
  ],
  [
    "the function fails its check",
    async (shop) => (shop.statuses.prices = 500),
    /^bad +service prices: down, because its instances are critical/,
    "QuorateServiceDown",
  ],
  [
    "all servers are in maintenance",
    (shop) => shop.admin("service maintenance orders first"),
    /^warning +service orders: out of traffic/,
    "QuorateServiceOutOfTraffic",
  ],
  [
    "all servers have weight 0",
    (shop) => shop.announceOrders("first", { weight: 0 }),
    /^warning +service orders: out of traffic/,
    "QuorateServiceOutOfTraffic",
  ],
  [
    "the gateway's token has expired",
    (shop) => shop.issue("gateway", "rotate --ttl 2s"),
    /^bad +service gateway of app \w+: one of its tokens expired/,
    "QuorateAppTokenExpiring",
  ],
  [
    "the gateway's token was revoked with those of its issuer",
    async (shop) => {
      for (const line of ["user add ann:pw", "user grant-role ann root"]) await shop.admin(line, store.url);
      await shop.issue("gateway", "rotate --overlap 0s", "ann");
      await shop.admin("user delete ann", store.url);
    },
    /^bad +service gateway of app \w+: its token was revoked/,
    "QuorateAppTokenExpiring",
  ],
];

/** By the first cell of their row in the manual. */
const UNSEEN: readonly Fault[] = [
  ["An instance without a check responds with errors", async (shop) => (shop.statuses.orders = 500)],
  ["The gateway cannot reach the registered address", async (shop) => shop.announceOrders("first", { port: await freePort() })],
  ["The service was removed, or never registered here", (shop) => shop.admin("service remove orders first")],
  [
    "The gateway's token was replaced or revoked",
    async (shop) => {
      const { gateway } = shop.tokens;
      await shop.issue("gateway", "rotate --overlap 0s");
      shop.tokens.gateway = gateway;
    },
  ],
  ["The gateway's token lacks a grant", async (shop) => (shop.tokens.gateway = shop.tokens.orders)],
];

async function deployed(): Promise<Shop> {
  const shop = new Shop();
  await shop.deploy();
  expect(await shop.works()).toBe(true);
  return shop;
}

const untilBroken = (shop: Shop): Promise<void> => expect.poll(() => shop.works(), { interval: 250 }).toBe(false);

describe.skipIf(!hasPromtool)("the gateway guide's system (skipped without promtool)", () => {
  beforeAll(async () => {
    const flags = ["--namespaces", "*", "--service-check-hosts", "127.0.0.1"];
    store = await startQuorate({ flags, env: { ETCD_ROOT_PASSWORD: "pw" }, waitReady: false });
    await untilTrue(() => store.output().includes("ready to serve"), { what: () => store.output() });
  });
  afterAll(() => store.stop());

  test("a normal deployment raises no finding and no alert, even if an old server has to be killed", async () => {
    const shop = await deployed();
    await shop.issue("orders", "rotate --overlap 1h");
    const second = await shop.client("orders").services.register("orders", "second", { address: "127.0.0.1" });
    await shop.announceOrders("third");
    await second.drain("10ms");
    await shop.announceOrders("first", { ttl: "2s" });
    await expect.poll(async () => (await shop.admin("service list")).stderr).toContain("first at");
    expect([await shop.works(), await shop.complaints(), await shop.alerts()]).toEqual([true, [], []]);
  });

  test.each(SEEN)("%s: doctor names it, and an alert fires", async (_, cause, finding, alert) => {
    const shop = await deployed();
    await cause(shop);
    await untilBroken(shop);
    await expect.poll(() => shop.complaints(), { interval: 250 }).toContainEqual(expect.stringMatching(finding));
    expect(await shop.alerts()).toEqual([alert]);
  });

  test.each(UNSEEN)("%s: the manual says why the store cannot see it", async (row, cause) => {
    const shop = await deployed();
    await cause(shop);
    await untilBroken(shop);
    expect([await shop.complaints(), await shop.alerts()]).toEqual([[], []]);
    expect(MANUAL).toContain(`| ${row} `);
  });

  test("the store is down: doctor names it, and an alert fires", async () => {
    const shop = await deployed();
    await store.kill("SIGKILL");
    await untilBroken(shop);
    expect(await shop.complaints()).toContainEqual(expect.stringContaining(store.url));
    expect(await shop.alerts()).toContain("QuorateMajorityDown");
  });
});
