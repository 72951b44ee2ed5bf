/** The commands that etcdctl does not have, each as a script uses it. */
import { spawn } from "node:child_process";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, expect, test } from "vitest";
import { QUORATE_SCRIPT, startQuorate } from "../../support/servers/start-quorate.ts";
import type { ServerProcess } from "../../support/servers/start-server.ts";
import { untilTrue } from "../../support/servers/until-ready.ts";

let server: ServerProcess;
beforeAll(async () => {
  server = await startQuorate();
});
afterAll(() => server.stop());

interface Ended {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** @param chunksMax of the output; then the pipe is closed */
function quorate(args: readonly string[], input = "", chunksMax = Infinity): Promise<Ended> {
  const child = spawn(process.execPath, [QUORATE_SCRIPT, ...args], { env: { ...process.env, QUORATE_ENDPOINTS: server.url } });
  let [stdout, stderr] = ["", ""];
  let chunks = 0;
  child.stdout.on("data", (chunk: Buffer) => {
    stdout += chunk.toString();
    if (++chunks === chunksMax) child.stdout.destroy();
  });
  child.stderr.on("data", (chunk: Buffer) => (stderr += chunk.toString()));
  child.stdin.end(input);
  return new Promise((resolve) => child.once("close", (code) => resolve({ code, stdout, stderr })));
}

test("queue: a message is the command's input, acknowledged on exit code 0 and redelivered otherwise", async () => {
  expect(await quorate(["queue", "put", "mails", "second"])).toMatchObject({ code: 0, stdout: expect.stringMatching(/^\d{20}\n$/) });
  expect(await quorate(["queue", "put", "mails", "--priority", "1"], "first")).toMatchObject({ code: 0 });
  expect(await quorate(["queue", "take", "mails", "--", "sh", "-c", "cat; echo , $QUORATE_DELIVERIES"])).toMatchObject({
    stdout: "first, 1\n",
  });
  expect(await quorate(["queue", "take", "mails", "--", "sh", "-c", "exit 4"])).toMatchObject({ code: 4 });
  const { stdout } = await quorate(["queue", "state", "mails", "-w", "json"]);
  const { visible, delayed, ...rest } = JSON.parse(stdout) as Record<string, number>;
  expect(rest).toMatchObject({ inFlight: 0, dead: 0 });
  expect(visible! + delayed!).toBe(1); // delayed for a second, which may be over by now
  expect(await quorate(["queue", "take", "none"])).toMatchObject({ code: 1, stderr: expect.stringContaining("no message is available") });
});

test("history: each change with its time and who made it, the latest first", async () => {
  const isSigned = async (): Promise<boolean> => {
    await quorate(["put", "told/a", "1"]);
    return (await quorate(["history", "told/a", "--limit", "1"])).stdout.includes("from");
  };
  await untilTrue(isSigned, { what: () => "revisions have authors" });
  await quorate(["del", "told/a"]);
  await quorate(["put", "told/b", "1"]);
  const lines = (await quorate(["history", "--prefix", "told/", "--limit", "2"])).stdout.split("\n");
  expect(lines).toEqual([
    expect.stringMatching(/^\d+ \d{4}-\S+Z put told\/b from 127\.0\.0\.1$/),
    expect.stringMatching(/^\d+ \d{4}-\S+Z delete told\/a from 127\.0\.0\.1$/),
    "",
  ]);
  expect((await quorate(["history", "told/none"])).stdout).toBe("");
});

test("diff and undo: a change is shown line by line, and reverted after a preview", async () => {
  await quorate(["put", "site/page", "one\ntwo\nthree\n"]);
  const future = await quorate(["diff", "site/", "--prefix", "--since", "2999-01-31 08:00"]);
  expect(future).toMatchObject({ code: 1, stderr: expect.stringContaining("is in the future") });
  const { header } = JSON.parse((await quorate(["get", "site/page", "-w", "json"])).stdout) as { header: { revision: number } };
  const since = ["--prefix", "--since", String(header.revision)];
  await quorate(["put", "site/page", "one\n2\nthree\n"]);
  await quorate(["put", "site/evil\x1b[2J", "\x1b[2J"]);
  const { stdout } = await quorate(["diff", "site/", ...since]);
  expect(stdout.split("\n").map((line) => line.replace(/ \d+ \d{4}-.*$/, ""))).toEqual([
    'created "site/evil\\x1b[2J"',
    "+\\x1b[2J",
    "changed site/page",
    " one",
    "-two",
    "+2",
    " three",
    "",
  ]);
  const plan = await quorate(["undo", "site/", ...since]);
  expect(plan).toMatchObject({ code: 0, stdout: 'delete "site/evil\\x1b[2J"\nwrite site/page\n' });
  const again = /--since \d+ --seen \d+ --yes/.exec(plan.stderr)![0].split(" ");
  expect(await quorate(["undo", "site/", "--prefix", ...again])).toMatchObject({ code: 0 });
  expect((await quorate(["get", "site/", "--prefix"])).stdout).toBe("site/page\none\ntwo\nthree\n\n");
  expect((await quorate(["undo", "site/", ...since])).stderr).toBe("Nothing to bring back.\n");
});

test("undo: happens once, also if the answer is lost", async () => {
  const { header } = JSON.parse((await quorate(["put", "lost/key", "1", "-w", "json"])).stdout) as { header: { revision: number } };
  await quorate(["put", "lost/key", "2"]);
  let asked = 0;
  const proxy = createServer((request, response) => {
    void (async () => {
      const { method = "GET", url = "", headers } = request;
      const sent = { "idempotency-key": String(headers["idempotency-key"]), "content-type": "application/json" };
      const reply = await fetch(server.url + url, { method, headers: sent, body: method === "GET" ? null : await text(request) });
      const said = await reply.text();
      if (url === "/v1/undo" && ++asked === 1) request.socket.destroy();
      else response.writeHead(reply.status, { "content-type": "application/json" }).end(said);
    })();
  });
  await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
  const endpoints = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const undone = await quorate(["undo", "lost/key", "--since", String(header.revision), "--yes", "--endpoints", endpoints]);
  proxy.close();
  expect({ ...undone, asked }).toMatchObject({ code: 0, stdout: "write lost/key\n", asked: 2 });
  const { kvs } = JSON.parse((await quorate(["get", "lost/key", "-w", "json"])).stdout) as { kvs: { version: number }[] };
  expect(kvs[0]?.version).toBe(3);
});

test("diff and undo without a key ignore any amount of queue traffic", async () => {
  const before = JSON.parse((await quorate(["put", "told/all", "1", "-w", "json"])).stdout) as { header: { revision: number } };
  const since = ["--since", String(before.header.revision)];
  for (let from = 0; from <= 10_000; from += 128) {
    const puts = Array.from({ length: 128 }, (_, at) => ({ request_put: { key: btoa(`/quorate/queues/many/m/${from + at}`) } }));
    expect((await fetch(`${server.url}/v3/kv/txn`, { method: "POST", body: JSON.stringify({ success: puts }) })).status).toBe(200);
  }
  await quorate(["put", "told/all", "2"]);
  await quorate(["config", "publish", "colors", "sky=red"]);
  const heads = (stdout: string) =>
    stdout
      .split("\n")
      .filter((line) => /^(created|changed)/.test(line))
      .map((line) => line.split(" ", 2).join(" "));
  const shown = await quorate(["diff", ...since]);
  expect(heads(shown.stdout)).toEqual(["created /quorate/config/colors/sky", "changed told/all"]);
  expect(shown.stderr).toContain("locks, queues, services and the like are left out");
  const plan = await quorate(["undo", ...since]);
  expect(plan.stdout).toBe("keep (configuration) /quorate/config/colors/sky\nwrite told/all\n");
  const [, ...rest] = /To bring configuration back: quorate (.*)/.exec(plan.stderr)![1]!.split(" ");
  expect((await quorate(["undo", ...rest])).stdout).toBe("delete /quorate/config/colors/sky\n");
});

test("diff: a long value that is wholly different is shown whole", async () => {
  const text = (line: string): string => Array.from({ length: 10_000 }, (_, at) => `${at}${line}\n`).join("");
  await quorate(["put", "long/value", text("a")]);
  const { header } = JSON.parse((await quorate(["get", "long/value", "-w", "json"])).stdout) as { header: { revision: number } };
  await quorate(["put", "long/value", text("b")]);
  const { stdout } = await quorate(["diff", "long/value", "--since", String(header.revision)]);
  const lines = stdout.split("\n");
  expect([lines[1], lines[10_001], lines.length]).toEqual(["-0a", "+0b", 20_002]);
});

test("service: an instance is listed for as long as its process runs", async () => {
  const child = spawn(process.execPath, [QUORATE_SCRIPT, "service", "register", "web", "web-1", "10.0.0.1", "--port", "80"], {
    env: { ...process.env, QUORATE_ENDPOINTS: server.url },
  });
  const ended = new Promise((resolve) => child.once("close", resolve));
  try {
    await new Promise((resolve) => child.stdout.once("data", resolve));
    expect((await quorate(["service", "list", "web"])).stdout).toBe("web-1 10.0.0.1:80 passing\n");
    await fetch(`${server.url}/v1/services/api/one`, { method: "PUT", body: '{"address":"::1","port":80}' });
    await fetch(`${server.url}/v1/services/api/two`, { method: "PUT", body: '{"address":"::1","status":"draining"}' });
    expect((await quorate(["service", "list", "api", "--status", "draining"])).stdout).toBe("two ::1 draining\n");
    expect((await quorate(["service", "list", "--status", "passing"])).stdout).toBe(
      "api one [::1]:80 passing\nweb web-1 10.0.0.1:80 passing\n",
    );
    child.kill("SIGTERM");
    expect(await ended).toBe(0);
    expect((await quorate(["service", "list", "web"])).stdout).toBe("");
  } finally {
    child.kill("SIGKILL");
  }
});

test("del deletes a range only with --range, also in a transaction", async () => {
  for (const key of ["x1", "x2", "x3"]) await quorate(["put", key, "1"]);
  const refused = { code: 128, stdout: "", stderr: expect.stringContaining("--range") };
  expect(await quorate(["del", "x1", "x3"])).toMatchObject(refused);
  expect(await quorate(["txn"], "\ndel x1 x3\n\n\n")).toMatchObject(refused);
  expect((await quorate(["del", "x1", "x3", "--range"])).stdout).toBe("2\n");
  expect((await quorate(["txn"], "\ndel --range x1 x4\n\n\n")).stdout).toBe("SUCCESS\n\n1\n");
});

test("config: values are published atomically, read at past revisions, and rolled back", async () => {
  const first = await quorate(["config", "publish", "shop", "color=blue", "limit=10"]);
  const revision = /revision (\d+)/.exec(first.stdout)![1]!;
  await quorate(["config", "publish", "shop", "color=red", "limit="]);
  expect((await quorate(["config", "get", "shop"])).stdout).toBe('color="red"\n');
  expect((await quorate(["config", "get", "shop", "--rev", revision])).stdout).toBe('color="blue"\nlimit=10\n');
  const listed = (await quorate(["config", "history", "shop", "--show-values"])).stdout;
  expect(listed).toMatch(/^\d+ 20\S+Z from [\d.]+\n {2}- color="blue"\n {2}\+ color="red"\n {2}- limit=10\n/);
  expect((await quorate(["config", "history", "shop"])).stdout).toContain("\n  set color\n  deleted limit\n");
  expect((await quorate(["config", "rollback", "shop"])).stdout).toMatch(/^published at revision \d+, which changes color, limit\n$/);
  expect((await quorate(["config", "get", "shop"])).stdout).toBe('color="blue"\nlimit=10\n');
  expect((await quorate(["config", "rollback", "shop", revision])).stdout).toMatch(/^nothing has changed/);
  expect((await quorate(["config", "history", "shop", "--erase"])).stdout).toMatch(/quorate compact \d+\n$/);
});

test("config publishes a number as a string if parsing would alter it", async () => {
  await quorate(["config", "publish", "versions", "node=1.10", "id=12345678901234567890", "limit=10"]);
  await quorate(["config", "publish", "inside", 'all={"id":12345678901234567890,"node":1.10}']);
  expect((await quorate(["config", "get", "inside"])).stdout).toBe('all={"id":12345678901234567890,"node":1.10}\n');
  expect(await quorate(["config", "publish", "inside", "a=1", "a=2"])).toMatchObject({
    code: 128,
    stderr: expect.stringContaining("argument 2 after the name repeats a key"),
  });
  expect((await quorate(["config", "get", "versions"])).stdout).toBe('id="12345678901234567890"\nlimit=10\nnode="1.10"\n');
});

test("every response supports every output format", async () => {
  await quorate(["config", "publish", "forms", "a=1"]);
  expect((await quorate(["config", "get", "forms", "-w", "fields"])).stdout).toMatch(/^"revision" : \d+\n"a" : "1"\n$/);
  expect((await quorate(["put", "forms", "1", "-w", "table"])).stdout).toMatch(/^\| +Revision \| +\d+ \|$/m);
  const top = await quorate(["top", "--count", "1", "-w", "json"]);
  expect(JSON.parse(top.stdout)).toMatchObject([{ endpoint: server.url, role: "leader" }]);
});

test("export and import are binary-safe, paginated and idempotent", async () => {
  const lines = Array.from({ length: 1_205 }, (_, n) => ({ key: Buffer.from(`big/${n}\xff`, "latin1"), value: Buffer.of(n & 255, 0, 10) }));
  const written = lines.map(({ key, value }) => `${JSON.stringify({ key: key.toString("base64"), value: value.toString("base64") })}\n`);
  for (const _ of [1, 2])
    expect(await quorate(["import"], written.join(""))).toMatchObject({ code: 0, stdout: "1205 keys written\n", stderr: "" });
  const { stdout, stderr } = await quorate(["export", "--prefix", "big/"]);
  expect(stdout.split("\n").filter(Boolean).toSorted()).toEqual(written.map((line) => line.trim()).toSorted());
  expect(stderr).toContain("1205 keys at revision");
});

test("export and import keep content types", async () => {
  await fetch(`${server.url}/v1/kv/typed/a`, { method: "PUT", headers: { "content-type": "image/png" }, body: Uint8Array.of(0x89) });
  await quorate(["put", "typed/b", ""]);
  const { stdout } = await quorate(["export", "--prefix", "typed/"]);
  expect(await quorate(["import", "--prefix", "copy-"], stdout)).toEqual({ code: 0, stdout: "2 keys written\n", stderr: "" });
  const typeOf = async (key: string) => (await fetch(`${server.url}/v1/kv/copy-typed/${key}`)).headers.get("content-type");
  expect([await typeOf("a"), await typeOf("b")]).toEqual(["image/png", "application/octet-stream"]);
});

test("export exits quietly when its pipe is closed, as with | head", async () => {
  await quorate(["import"], `${JSON.stringify({ key: "YQ==", value: Buffer.alloc(200_000).toString("base64") })}\n`);
  expect(await quorate(["export", "--prefix", "a"], "", 1)).toEqual({
    code: 0,
    stdout: expect.stringContaining('{"key":"YQ=="'),
    stderr: "",
  });
});

test("import accepts the output of Consul and etcdctl, and names unsupported input", async () => {
  const consul = '[{"key":"a/1","flags":0,"value":"aGk="},{"key":"a/2","flags":0,"value":null}]';
  expect(await quorate(["import", "--prefix", "consul/"], consul)).toMatchObject({ stdout: "2 keys written\n" });
  expect((await quorate(["get", "--prefix", "consul/"])).stdout).toBe("consul/a/1\nhi\nconsul/a/2\n\n");
  const etcd = (await quorate(["get", "--prefix", "consul/", "-w", "json"])).stdout;
  expect(await quorate(["import", "--prefix", "again/", "--dry-run"], etcd)).toMatchObject({ stdout: "2 keys would be written\n" });
  const bad = '{"key":"YQ==","value":"aGk="}\n{"key":"YQ==","value":"not base64"}\n';
  expect(await quorate(["import"], bad)).toMatchObject({
    code: 3,
    stderr: expect.stringContaining("line 2: the value is not valid base64"),
  });
});

test("top and bench report on the members and leave no data behind", async () => {
  expect((await quorate(["top", "--count", "1"])).stdout).toContain("| leader |");
  expect((await quorate(["bench", "--for", "200ms", "--clients", "2"])).stdout).toMatch(/^\d+ requests, \d+ per second; /);
  expect((await quorate(["get", "--prefix", "quorate-bench/"])).stdout).toBe("");
});

test("watch --exec runs a shell command for each change", async () => {
  await quorate(["put", "watched", "1"]);
  const watch = ["watch", "watched", "--rev", "1", "--exec", 'echo "$ETCD_WATCH_EVENT_TYPE" | tr P p; exit 1'];
  expect(await quorate(watch)).toMatchObject({ code: 1, stdout: 'PUT\nwatched\n1\n"pUT"\n' });
  expect(await quorate([...watch, "--", "true"])).toMatchObject({ code: 128, stderr: expect.stringContaining("not both") });
});

test("a streaming command exits when its pipe is closed", async () => {
  const line = `"${process.execPath}" "${QUORATE_SCRIPT}" watch endless | head -1`;
  const shell = spawn("sh", ["-c", line], { env: { ...process.env, QUORATE_ENDPOINTS: server.url } });
  const ended = new Promise<void>((resolve) => shell.once("close", () => resolve()));
  let over = false;
  void ended.then(() => (over = true));
  const body = JSON.stringify({ key: Buffer.from("endless").toString("base64") });
  await expect.poll(async () => (await fetch(`${server.url}/v3/kv/put`, { method: "POST", body }), over)).toBe(true);
});
