/** Keys, their history, and the commands that read or write many of them. */
import { spawnSync } from "node:child_process";
import { median } from "../load/load-result.ts";
import { type Case, VALUE, entriesOf, putInFlight, putKeys, register } from "./case.ts";
import { forEachOf } from "./measured-member.ts";

const NODE = "node -e 0";
const COMMANDS = ["get k/1", "put k/1 x", "lease grant 60"];
const OF_NODE = `÷ ${NODE}`;
const OF_HISTORY = "÷ its history";
const SERVICE_TIMELINE = "/v1/timeline?kind=service&name=web";

const start: Case = {
  name: "start",
  size: 300,
  unit: "keys",
  targets: { "quorate get k/1": { [OF_NODE]: 2.5 } },
  async run(member, size) {
    await putKeys(member, "k/", size);
    const programs: Record<string, () => Promise<void>> = {
      [NODE]: () => member.run(process.execPath, "-e", "0"),
      ...Object.fromEntries(COMMANDS.map((args) => [`quorate ${args}`, () => member.cli(...args.split(" "))])),
    };
    if (spawnSync("etcdctl", ["version"]).status === 0)
      programs["etcdctl get k/1"] = () => member.run("etcdctl", "--endpoints", member.url, "get", "k/1");
    const times = new Map(Object.keys(programs).map((name) => [name, [] as number[]]));
    // Alternating, so that a change in the machine's speed affects all. The median leaves out the start that fills the compile cache.
    for (let turn = 0; turn < 9; turn++)
      for (const [name, program] of Object.entries(programs)) times.get(name)!.push((await member.costOf(program)).clientMs);
    for (const [name, own] of times) member.record(name, { "client ms": median(own), [OF_NODE]: median(own) / median(times.get(NODE)!) });
  },
};

const keys: Case = {
  name: "keys",
  size: 3_000,
  unit: "keys",
  async run(member, size) {
    await putKeys(member, "k/", size);
    const revision = await member.q.kv.put("k/0", "first");
    await forEachOf(10, 1, (at) => member.q.kv.put(`k/${at}`, "changed"));
    await member.q.kv.delete("k/10");
    await member.measureGet("/v1/kv/k/?prefix&limit=100");
    await member.measureGet("/v1/history?key=k/1");
    await member.measureGet("/v1/deletions?prefix=k/", { times: 5 });
    await member.measure("GET /v1/diff of 11 keys", ({ send }) => send("GET", `/v1/diff?prefix=k/&since=${revision}`), { times: 5 });
    await member.measureCommand("get --prefix k/");
    await member.measureCommand("export --prefix k/");
    await member.measure("quorate snapshot save", ({ cli }, at) => cli("snapshot", "save", `backup${at}`), { times: 1 });
    await member.measure("POST /v1/undo of 11 keys", ({ send }) => send("POST", "/v1/undo", { prefix: "k/", since: revision }), {
      times: 0,
    });
    await member.measureCommand("del --prefix k/", { times: 0 });
  },
};

const imports: Case = {
  name: "import",
  size: 4_000,
  unit: "names",
  async run(member, size) {
    const entries = entriesOf(size, () => VALUE);
    const lines = (separator: string): string =>
      Object.entries(entries)
        .map((entry) => `${entry.join(separator)}\n`)
        .join("");
    const files = { "keys.json": JSON.stringify(entries, null, 1), "keys.yaml": lines(": "), "keys.env": lines("=") };
    for (const [name, text] of Object.entries(files)) {
      member.write(name, text);
      const { clientMs } = await member.costOf(() => member.cli("import", "--dry-run", name));
      member.record(`quorate import --dry-run ${name}`, { "client ms": clientMs });
    }
  },
};

const lockTimeline: Case = {
  name: "timeline of a lock",
  size: 500,
  unit: "holds",
  async run(member, size) {
    await forEachOf(size, 1, async (at) => {
      await member.send("POST", `/v1/locks/invoices?id=${at + 1}`);
      await member.send("DELETE", `/v1/locks/invoices/${at + 1}`);
    });
    await member.measureGet("/v1/timeline", { times: 2 });
    member.record("GET /v1/timeline", { "longest pause ms": await member.longestPauseMs(() => member.send("GET", "/v1/timeline")) });
    await member.measureGet("/v1/history?prefix=/quorate/locks/", { times: 2 });
  },
};

const serviceTimeline: Case = {
  name: "timeline of a service",
  size: 5_000,
  unit: "queue messages",
  targets: { [`GET ${SERVICE_TIMELINE}`]: { [OF_HISTORY]: 5 } },
  async run(member, size) {
    await register(member, "web", "a");
    await forEachOf(size / 50, 1, async () => member.send("POST", "/v1/queues/mail/ack", { receipts: await putInFlight(member, "mail") }));
    const timeline = await member.measureGet(SERVICE_TIMELINE);
    const history = await member.measureGet("/v1/history?prefix=/quorate/services/web/");
    member.record(`GET ${SERVICE_TIMELINE}`, { [OF_HISTORY]: timeline.serverMs / history.serverMs });
  },
};

export const KEY_CASES: readonly Case[] = [start, keys, imports, lockTimeline, serviceTimeline];
