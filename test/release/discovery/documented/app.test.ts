/**
 * Runs the real Traefik, Prometheus and CoreDNS against the services of an app, with the command, the addresses and the credentials in
 * docs/guides/proxies-and-dns.md. Nothing here contacts another machine.
 */
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseEnv } from "node:util";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { Program } from "../../../support/programs/program.ts";
import { startCorefile } from "../../../support/programs/start-coredns.ts";
import { freePort } from "../../../support/host/free-port.ts";
import { StoreAt, quorate } from "../../../support/members/namespace-lab.ts";
import { runCommand } from "../../../support/host/run-command.ts";
import { Cluster } from "../../../support/servers/start-cluster.ts";
import { tempDir } from "../../../support/host/temp-dir.ts";
import { untilTrue } from "../../../support/servers/until-ready.ts";
import { StandIn } from "../stand-in.ts";
import { PAGE_TEXT, skipped, snippet } from "./page.ts";

/** Arguments of `unshare` for a program that gets its own `/etc/hosts`. */
const OWN_MOUNTS = ["--map-root-user", "--mount"];
const CAN_MOUNT = spawnSync("unshare", [...OWN_MOUNTS, "mount", "--bind", "/etc/hosts", "/etc/hosts"]).status === 0;

let cluster: Cluster;
let url: string;
let token: string;
let web: StandIn;

/** The only code span of the page that begins with a text. */
function span(beginning: string): string {
  const found = PAGE_TEXT.match(/(?<=`)[^`\n]+(?=`)/g)!.filter((code) => code.startsWith(beginning));
  expect(found, beginning).toHaveLength(1);
  return found[0]!;
}

/** The row of a program in the page's table, for this member and this token. */
function rowOf(program: string): { readonly address: string; readonly credentials: string } {
  const [, address, credentials] = new RegExp(`^\\| ${program}.*?\\|.*?\`(.+?)\` +\\| \`(.+?)\``, "m").exec(PAGE_TEXT)!;
  const local = address!.replace("10.0.0.1", "127.0.0.1").replace("2379", new URL(url).port);
  return { address: local, credentials: credentials!.replace("TOKEN", token) };
}

async function asRoot(line: string, path = ""): Promise<{ readonly stdout: string; readonly stderr: string }> {
  const result = await quorate(...line.replaceAll("'", "").split(" "), "--user", "root:pw", "--endpoints", url + path);
  expect(result.code, `${line}: ${result.stderr}`).toBe(0);
  return result;
}

const tokenFrom = async (line: string): Promise<string> => parseEnv((await asRoot(line)).stdout)["QUORATE_TOKEN"]!;

function written(name: string, text: string): string {
  const file = join(tempDir("proxy"), name);
  writeFileSync(file, text, { mode: 0o700 });
  return file;
}

/** Starts a program that ends with the test. @returns its output so far */
function started(command: string, args: readonly string[]): () => string {
  const program = new Program(command, args);
  onTestFinished(async () => void (await program.kill("SIGKILL")));
  return () => program.stdout + program.stderr;
}

const bodyAt = (address: string): Promise<string> => fetch(address).then((reply) => reply.text(), String);

beforeAll(async () => {
  const flags = ["--namespaces", "*", ...span("--dns-domain").split(" "), ...span("--namespace-host-suffix").split(" ")];
  cluster = await Cluster.start({ size: 1, flags, env: () => ({ ETCD_ROOT_PASSWORD: "pw" }) });
  url = cluster.urls[0]!;
  await untilTrue(async () => (await fetch(`${url}/v1/kv/a`)).status === 401, { what: () => "authentication is on" });
  const shop = new StoreAt(url, await tokenFrom("app create shop")).in("shop");
  token = await tokenFrom(span("quorate app create").replace("quorate ", ""));
  web = await StandIn.start("web of shop");
  const instance = JSON.stringify({ address: "127.0.0.1", port: web.port });
  expect((await shop.fetch("PUT", "/v1/services/web/i1?ttl=1h", instance, { "quorate-secret": "s" })).ok).toBe(true);
});
afterAll(async () => {
  web.close();
  await cluster.stop();
});

test.skipIf(skipped("traefik"))(`Traefik forwards requests to a service of the app${skipped("traefik")}`, async () => {
  const { address, credentials } = rowOf("Traefik");
  const port = await freePort();
  const providers = snippet("providers:")
    .replace(/http:\/\/.*/, address)
    .replace(/headers: .*/, credentials)
    .replace("routers.yaml", written("routers.yaml", snippet("web@http")));
  const local = `entryPoints: { web: { address: "127.0.0.1:${port}" } }\nglobal: { checkNewVersion: false, sendAnonymousUsage: false }\n`;
  const what = started("traefik", [`--configFile=${written("traefik.yaml", providers + local)}`]);
  await untilTrue(async () => (await bodyAt(`http://127.0.0.1:${port}`)) === "web of shop", { what });
  expect(what()).not.toContain("401");
});

test.skipIf(skipped("prometheus"))(`Prometheus finds the instances of the app${skipped("prometheus")}`, async () => {
  const { address, credentials } = rowOf("Prometheus");
  const [ofServices] = snippet("scrape_configs").split("  - job_name: quorate");
  const config = written("prometheus.yaml", ofServices!.replace(/http:\/\/.*/, address).replace(/basic_auth: .*/, credentials));
  const listen = `127.0.0.1:${await freePort()}`;
  const what = started("prometheus", [
    `--config.file=${config}`,
    `--web.listen-address=${listen}`,
    `--storage.tsdb.path=${tempDir("tsdb")}`,
  ]);
  const targets = (): Promise<string> => bodyAt(`http://${listen}/api/v1/targets`);
  await untilTrue(async () => (await targets()).includes("scrapeUrl"), { what });
  expect(JSON.parse(await targets())).toMatchObject({
    data: { activeTargets: [{ labels: { job: "web", instance: `127.0.0.1:${web.port}` } }] },
  });
});

test.skipIf(!CAN_MOUNT || skipped("coredns", "dig"))(
  `CoreDNS resolves a service of the app (needs unshare)${skipped("coredns", "dig")}`,
  async () => {
    const { address, credentials } = rowOf("CoreDNS");
    const hosts = written("hosts", `127.0.0.1 ${new URL(address).hostname}\n`);
    const inside = written("inside", `#!/bin/sh\nmount --bind ${hosts} /etc/hosts && exec coredns "$@"\n`);
    const coredns = written("coredns", `#!/bin/sh\nexec unshare ${OWN_MOUNTS.join(" ")} ${inside} "$@"\n`);
    const corefile = snippet("loadbalance")
      .replace(/http:\/\/.*/, address)
      .replace(/credentials .*/, credentials);
    const { program, port } = await startCorefile(coredns, (own) => corefile.replace(/^(\S+) \{$/m, `$1:${own} {\n bind 127.0.0.1`));
    onTestFinished(async () => void (await program.kill("SIGKILL")));
    const { stdout } = await runCommand("dig", ["@127.0.0.1", "-p", String(port), "+short", "+time=30", "web.svc.example", "SRV"]);
    expect(stdout, program.stdout + program.stderr).toBe(`10 100 ${web.port} i1.web.svc.example.\n`);
  },
);

test("a token is the password only of its own user, in its own app, and until it is revoked", async () => {
  const own = await tokenFrom("app create shop --service dns --allow services:*:read");
  await asRoot("app create blog --service dns --allow services:*:read");
  const logIn = async (path: string, name: string, password = own): Promise<unknown> => {
    const reply = await fetch(`${url}${path}/v3/auth/authenticate`, { method: "POST", body: JSON.stringify({ name, password }) });
    const body = (await reply.json()) as { token?: string; message?: string };
    return body.token ?? body.message;
  };
  const refusal = expect.stringContaining("authentication failed");
  expect(await logIn("/ns/shop", "app.dns")).toBe(own);
  expect(await logIn("/ns/shop", "root")).toEqual(refusal);
  expect(await logIn("/ns/shop", "app.dns", own.slice(0, -4))).toEqual(refusal);
  expect(await logIn("/ns/blog", "app.dns")).toEqual(refusal);
  expect(await logIn("", "app.dns")).toEqual(refusal);
  await asRoot("app rotate shop --service dns --revoke");
  expect(await logIn("/ns/shop", "app.dns")).toEqual(refusal);
});

test("an app refuses to store a password unless it is forced to, and says why one does not sign in", async () => {
  const refused = await quorate("user", "add", "proxy:secret", "--user", "root:pw", "--endpoints", `${url}/ns/shop`);
  expect(refused).toMatchObject({ code: 1, stderr: expect.stringMatching(/this is an app.*quorate app create NAME --service/) });
  expect((await asRoot("user add proxy:secret --force", "/ns/shop")).stderr).toBe("");
  const reply = await fetch(`${url}/ns/shop/v1/services`, { headers: { authorization: `Basic ${btoa("proxy:secret")}` } });
  expect([reply.status, await reply.text()]).toEqual([401, expect.stringContaining("this is an app")]);
  await asRoot("namespace create plain");
  expect((await asRoot("user add proxy:secret", "/ns/plain")).stderr).toBe("");
});
