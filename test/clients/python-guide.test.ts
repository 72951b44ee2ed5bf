/** Runs the samples of docs/guides/python.md with the credentials of an app. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { defineJobs, job } from "../../client/all.ts";
import { PAGES, codeBlocks } from "../docs/pages.ts";
import { createApp } from "../helpers/create-app.ts";
import { freePort } from "../helpers/free-port.ts";
import { startQuorate } from "../helpers/start-quorate.ts";
import type { ServerProcess } from "../helpers/start-server.ts";
import { tempDir } from "../helpers/temp-dir.ts";
import { INSTALL_MS, pipInstall } from "./pip-install.ts";
import { Program } from "./program.ts";

let server: ServerProcess | undefined;
let flask: Program | undefined;
let env: Record<string, string>;
let url: string;

beforeAll(async () => {
  const packages = await pipInstall("httpx==0.28.1", "flask==3.1.2", "standardwebhooks==1.4.2");
  const folder = tempDir("python-guide");
  const blocks = codeBlocks(PAGES.find(({ path }) => path === "docs/guides/python.md")!);
  writeFileSync(join(folder, "shop.py"), blocks.flatMap(({ language, code }) => (language === "python" ? code : [])).join("\n"));
  server = await startQuorate({ flags: ["--namespaces", "*", "--push-hosts", "127.0.0.1"] });
  env = { ...(await createApp("shop", [server.url])), PYTHONPATH: `${packages}:${folder}`, PYTHONUNBUFFERED: "1" };
  const port = await freePort();
  url = `http://127.0.0.1:${port}/api/jobs`;
  flask = new Program("python3", ["-m", "flask", "--app", "shop", "run", `--port=${port}`], env);
  await flask.until(/Running on/);
  await python(`declare("${url}")`);
}, INSTALL_MS);
afterAll(() => Promise.all([flask?.kill(), server?.stop()]));

/** Runs statements with the page's definitions. @returns their output */
async function python(statements: string): Promise<string> {
  const { code, stdout, stderr } = await new Program("python3", ["-c", `from shop import *\n${statements}`], env).ended;
  expect(code, stderr).toBe(0);
  return stdout.trim();
}

test("a lock outlasts its TTL, reports its loss, fences writes, and is released", async () => {
  const output = await python(`
with lock("deploy", ttl=6) as (hold, lost):
    print(store.post("/locks/deploy?wait=8s").status_code, lost.is_set())
    store.delete("/locks/deploy", params={"force": "True"}).raise_for_status()
    deploy("v2")
    print(lost.wait(30), store.put("/kv/deployed", content="v1", headers={"Quorate-Guard": hold["guard"]}).status_code)
print(store.get("/kv/deployed").text, store.post("/locks/deploy").json()["fence"] > hold["fence"])`);
  expect(output).toBe("423 False\nTrue 409\nv2 True");
});

test("the rate limit counts each user", async () => {
  expect(await python(`print(*map(may_send_mail, [7, 7, 7, 7, "a/b"]))`)).toBe("True True True False True");
});

test("a job and a cron run are delivered, and a failure keeps its error", async () => {
  await python(`
assert enqueue_welcome("zoë@example.com") == enqueue_welcome("zoë@example.com")
store.post("/queues/mail.welcome", json={}).raise_for_status()
store.post("/schedules/mail.digest/run").raise_for_status()`);
  await flask!.until(/zoë@example.com/);
  await flask!.until(/sending the digest/);
  const attempts = (name: string) => () => python(`print(store.get("/queues/mail.${name}/target/attempts").text)`);
  await expect.poll(attempts("digest")).toContain('"delivered"');
  await expect.poll(attempts("welcome")).toMatch(/^(?=.*"delivered").*KeyError: 'email'/);
});

test("the route refuses a request that is signed for another job", async () => {
  const output = await python(`
from datetime import datetime, timezone
now = datetime.now(timezone.utc)
signature = Webhook(signing_key("mail.digest")).sign("check_1", now, "")
headers = {"webhook-id": "check_1", "webhook-timestamp": str(int(now.timestamp())), "webhook-signature": signature}
print(*(httpx.post("${url}", headers={**headers, "quorate-queue": queue}).status_code for queue in JOBS))`);
  expect(output).toBe("401 202");
});

test("the route passes the check of `sync`, with the keys that the SDK derives", async () => {
  const jobs = defineJobs({ welcome: job({}, () => {}), digest: job({ cron: "0 3 * * *" }, () => {}) }, { name: "mail", env });
  expect(await jobs.sync({ url, log: () => {} })).toEqual({ added: [], changed: [], removed: [] });
});
