/** `quorate render` with a real server, and with the real programs that read its files. */
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chmodSync, existsSync, lstatSync, readFileSync, readdirSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { freePort } from "../helpers/free-port.ts";
import { QUORATE_SCRIPT, startQuorate } from "../helpers/start-quorate.ts";
import type { ServerProcess } from "../helpers/start-server.ts";
import { tempDir } from "../helpers/temp-dir.ts";
import { untilTrue } from "../helpers/until-ready.ts";

let server: ServerProcess;
let directory: string;
const children: ChildProcess[] = [];

beforeAll(async () => {
  server = await startQuorate();
});
afterAll(() => server.stop());
beforeEach(() => {
  directory = tempDir("render");
});
afterEach(async () => {
  const left = children.splice(0).filter(({ exitCode, signalCode }) => exitCode === null && signalCode === null);
  const ended = left.map((child) => once(child, "exit"));
  for (const child of left) child.kill("SIGTERM");
  await Promise.all(ended);
  const everything = { key: "AA==", range_end: "AA==" };
  await fetch(`${server.url}/v3/kv/deleterange`, { method: "POST", body: JSON.stringify(everything) });
});

interface Running {
  readonly child: ChildProcess;
  readonly stdout: () => string;
  readonly stderr: () => string;
  readonly ended: Promise<{ readonly code: number | null; readonly stdout: string; readonly stderr: string }>;
}

function started(command: string, ...args: string[]): Running {
  const child = spawn(command, args, {
    cwd: directory,
    env: { ...process.env, QUORATE_ENDPOINTS: server.url },
    stdio: ["ignore", "pipe", "pipe"],
  });
  children.push(child);
  let [stdout, stderr] = ["", ""];
  child.stdout.on("data", (chunk: Buffer) => (stdout += chunk.toString()));
  child.stderr.on("data", (chunk: Buffer) => (stderr += chunk.toString()));
  const ended = new Promise<{ code: number | null; stdout: string; stderr: string }>((resolve) => {
    child.once("close", (code) => resolve({ code, stdout, stderr }));
  });
  return { child, stdout: () => stdout, stderr: () => stderr, ended };
}

const render = (...args: string[]): Running => started(process.execPath, QUORATE_SCRIPT, "render", ...args);

async function ask(method: string, path: string, body?: unknown): Promise<void> {
  const { ok, status } = await fetch(`${server.url}${path}`, {
    method,
    headers: { "quorate-secret": "test" },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });
  expect(ok, `${method} ${path}: ${status}`).toBe(true);
}
const publish = (values: Record<string, unknown>): Promise<void> => ask("PATCH", "/v1/config/app", { set: values });
const register = (id: string, port: number): Promise<void> => ask("PUT", `/v1/services/web/${id}?ttl=1h`, { address: "127.0.0.1", port });

const file = (name: string): string => join(directory, name);
const content = (name: string): string => (existsSync(file(name)) ? readFileSync(file(name), "utf8") : "");
const untilContent = (name: string, wanted: string): Promise<void> =>
  untilTrue(() => content(name).includes(wanted), { what: () => `${name} has ${wanted}; it is ${content(name)}` });

describe("quorate render", () => {
  test("follows services and configuration, and runs the command after each change", async () => {
    writeFileSync(file("web.liquid"), "{% for one in services.web %}{{ one.authority }} {% endfor %}{{ config.app.colour }}\n");
    writeFileSync(
      file("keys.liquid"),
      '{{ keys["/greeting"] }}{% for one in under["/list/"] %} {{ one.name }}={{ one.value }}{% endfor %}\n',
    );
    for (const [key, value] of [
      ["/greeting", "hello"],
      ["/list/a", "1"],
      ["/list/b", "2"],
    ] as const)
      await ask("POST", "/v3/kv/put", { key: btoa(key), value: btoa(value) });
    await register("b", 82);
    await register("a", 81);
    const following = render("web.liquid", "web.txt", "keys.liquid", "keys.txt", "--", "sh", "-c", "cat web.txt >> seen; exit 3");
    await untilTrue(() => following.stderr() !== "", { what: () => "it waits for the missing value" });
    expect(following.stderr()).toBe("nothing is written: web.liquid: config.app.colour is missing (line 1)\n");
    expect(readdirSync(directory).toSorted()).toEqual(["keys.liquid", "web.liquid"]);
    await publish({ colour: "blue" });
    await untilContent("seen", "127.0.0.1:81 127.0.0.1:82 blue\n");
    expect(content("keys.txt")).toBe("hello a=1 b=2\n");
    await untilTrue(() => following.stderr().includes("sh failed with exit code 3\n"), { what: () => "the failure is said" });
    await ask("PATCH", "/v1/services/web/a", { status: "critical" });
    await untilContent("seen", "\n127.0.0.1:82 blue\n");
    await ask("DELETE", "/v1/services/web/b"); // the last one stays until there is another
    await untilTrue(() => following.stderr().includes("services.web is missing"), { what: () => "the service has nobody left" });
    expect(content("web.txt")).toBe("127.0.0.1:82 blue\n");
    following.child.kill("SIGTERM");
    expect((await following.ended).code).toBe(0);
    expect(content("seen").split("\n")).toHaveLength(3);
  });

  test("a flood of changes is written a few times, with the last state at the end", async () => {
    await publish({ n: 0 });
    writeFileSync(file("n.liquid"), "{{ config.app.n }}.\n");
    render("n.liquid", "n.txt", "--quiet", "300ms", "--", "sh", "-c", "cat n.txt >> seen");
    await untilContent("seen", "0.");
    for (let n = 1; n <= 200; n++) await publish({ n });
    await untilContent("seen", "200.");
    expect(content("seen").split("\n").length).toBeLessThan(20);
  });

  test("a file keeps its mode and its link, and nothing is written if nothing has changed", async () => {
    await publish({ n: 1 });
    writeFileSync(file("n.liquid"), "{{ config.app.n }}");
    writeFileSync(file("real.txt"), "old");
    chmodSync(file("real.txt"), 0o640);
    symlinkSync("real.txt", file("link.txt"));
    const shown = await render("--dry-run", "n.liquid", "link.txt", "--", "touch", "ran").ended;
    expect(shown).toMatchObject({ code: 0, stderr: "", stdout: expect.stringContaining("\n-old\n") });
    expect(content("real.txt")).toBe("old");
    expect(await render("--once", "n.liquid", "link.txt", "--", "sh", "-c", "exit 7").ended).toMatchObject({ code: 7 });
    expect(content("real.txt")).toBe("1");
    expect(lstatSync(file("link.txt")).isSymbolicLink()).toBe(true);
    expect(statSync(file("real.txt")).mode & 0o777).toBe(0o640);
    expect(await render("--once", "n.liquid", "link.txt", "--", "touch", "ran").ended).toMatchObject({ code: 0, stdout: "" });
    expect(readdirSync(directory).toSorted()).toEqual(["link.txt", "n.liquid", "real.txt"]);
  });

  test("a hanging command is killed after --timeout, and later changes are written", async () => {
    await publish({ n: 1 });
    writeFileSync(file("n.liquid"), "{{ config.app.n }}.");
    const following = render("n.liquid", "n.txt", "--timeout", "1s", "--", "sh", "-c", "cat n.txt >> seen; sleep 1000");
    await untilContent("seen", "1.");
    await publish({ n: 2 });
    await untilContent("seen", "1.2.");
    expect(following.stderr()).toContain("sh takes longer than --timeout and is ended\nsh failed with exit code 143\n");
  });

  test("--timeout 0 is no limit, as for timeout(1)", async () => {
    await publish({ n: 1 });
    writeFileSync(file("n.liquid"), "{{ config.app.n }}.");
    const once = render("--once", "--timeout", "0", "n.liquid", "n.txt", "--", "sh", "-c", "sleep 0.2; cat n.txt");
    expect(await once.ended).toMatchObject({ code: 0, stdout: expect.stringContaining("1.") });
  });

  test("exits immediately on invalid input, and explains the fix", async () => {
    writeFileSync(file("n.liquid"), "{{ config.app.n }}");
    expect(await render("--once", "n.liquid", "n.txt").ended).toMatchObject({
      code: 1,
      stderr: "Error: n.liquid: config.app.n is missing (line 1)\n",
    });
    expect(await render("n.liquid", "n.txt", "other").ended).toMatchObject({ code: 128, stderr: expect.stringContaining("needs a file") });
    expect(await render("n.liquid", "n.conf").ended).toMatchObject({ code: 128, stderr: expect.stringContaining("Add --as") });
    expect(await render("absent", "n.txt").ended).toMatchObject({ code: 1, stderr: "Error: absent does not exist (ENOENT)\n" });
    await publish({ n: 1 });
    expect(await render("n.liquid", "n.txt", "--", "./absent").ended).toMatchObject({
      code: 127,
      stderr: expect.stringContaining("program not found"),
    });
    expect(await render("n.liquid", "absent/n.txt").ended).toMatchObject({ code: 1 });
  });
});

/** Values that the programs would misinterpret without escaping. */
const HOSTILE = [
  "two words",
  "it's",
  '"quoted"',
  "a; b { c } # d",
  "first\nsecond\r\n",
  "\\n \\",
  "$(id) é",
  "${HOME}",
  "%[env(HOME)]",
  "x".repeat(1_000),
];

interface Program {
  readonly name: string;
  readonly file: string;
  /** Whether the program has no way to write the value. */
  readonly refuses: (value: string) => boolean;
  readonly template: (port: number) => string;
  readonly check: readonly string[];
  readonly serve: readonly string[];
}

const PROGRAMS: readonly Program[] = [
  {
    name: "nginx",
    file: "nginx.conf",
    refuses: (value) => /[$\r\n]/.test(value),
    template: (port) => `
daemon off; master_process off; pid nginx.pid; error_log stderr;
events {}
http {
  access_log off;
  client_body_temp_path t1; proxy_temp_path t2; fastcgi_temp_path t3; uwsgi_temp_path t4; scgi_temp_path t5;
  upstream web { {% for one in services.web %}server {{ one.authority }}; {% endfor %} }
  server {
    listen 127.0.0.1:${port};
    location / { proxy_pass http://web; }
    location /value { default_type text/plain; return 200 "{{ config.app.value }}"; }
  }
}`,
    check: ["-t", "-p", ".", "-c", "nginx.conf"],
    serve: ["-p", ".", "-c", "nginx.conf"],
  },
  {
    name: "haproxy",
    file: "haproxy.cfg",
    refuses: (value) => /[%\r\n]/.test(value),
    template: (port) => `
defaults
  mode http
  timeout connect 5s
  timeout client 5s
  timeout server 5s
frontend all
  bind 127.0.0.1:${port}
  http-request return status 200 content-type text/plain string "{{ config.app.value }}" if { path /value }
  default_backend web
backend web
{% for one in services.web %}  server {{ one.id }} {{ one.authority }}
{% endfor %}`,
    check: ["-c", "-f", "haproxy.cfg"],
    serve: ["-f", "haproxy.cfg"],
  },
];

describe.each(PROGRAMS)("$name", (program) => {
  const isThere = spawnSync("which", [program.name]).status === 0;

  test.runIf(isThere)(`reads every value as it is${isThere ? "" : ` (${program.name} is not there)`}`, { timeout: 300_000 }, async () => {
    await register("a", server.port);
    for (const value of HOSTILE) {
      await publish({ value });
      const port = await freePort();
      writeFileSync(file("page.liquid"), program.template(port));
      const { code, stderr } = await render("--once", "page.liquid", program.file, "--", program.name, ...program.check).ended;
      if (program.refuses(value)) {
        expect([code, stderr], value).toEqual([125, expect.stringContaining("config.app.value has a ")]);
        continue;
      }
      expect(code, `${value}: ${stderr}`).toBe(0);
      const { child, stderr: said, ended } = started(program.name, ...program.serve);
      const get = (path: string): Promise<Response | undefined> => fetch(`http://127.0.0.1:${port}${path}`).catch(() => undefined);
      await untilTrue(async () => (await get("/value")) !== undefined, { what: said });
      expect(await (await get("/value"))!.text()).toBe(value);
      expect((await get("/health"))!.status).toBe(200); // of the instance behind it
      child.kill("SIGTERM");
      await ended;
    }
  });
});
