/** Durations without a unit keep their meaning, but implausible ones are reported by the response, the log and the client. */
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { connectAll } from "../../client/all.ts";
import { startQuorate } from "../helpers/start-quorate.ts";
import type { ServerProcess } from "../helpers/start-server.ts";

let server: ServerProcess;
beforeAll(async () => void (server = await startQuorate({ flags: ["--log-level", "warn", "--push-hosts", "app.test"] })));
afterAll(() => server.stop());

async function warningFor(method: string, path: string, body?: object): Promise<string | null> {
  const response = await fetch(`${server.url}/v1/${path}`, { method, ...(body && { body: JSON.stringify(body) }) });
  expect(response.ok, await response.text()).toBe(true);
  return response.headers.get("quorate-warning");
}

test("every response warns, and the log warns once", async () => {
  const expected = 'ttl 3600 has no unit, so it means 3600 milliseconds. Write "3600s" for seconds, or "3600ms".';
  for (const key of ["a", "b"]) expect(await warningFor("PUT", `kv/${key}?ttl=3600`)).toBe(expected);
  expect(await warningFor("POST", "txn", { success: [{ op: "put", key: "a", value: "", ttl: 86400 }] })).toMatch(/^ttl 86400 /);
  expect(await warningFor("POST", "limits/api/ann?limit=5&per=60")).toMatch(/^per 60 /);
  await expect.poll(() => server.output()).toContain("per 60 has no unit");
  expect(server.output().match(/ttl 3600 has no unit/g)).toHaveLength(1);
});

test("units, plausible numbers and the user's data cause no warning", async () => {
  for (const ttl of ["3600ms", "3600s", "15000", "1500"]) expect(await warningFor("PUT", `kv/a?ttl=${ttl}`, { ttl: 60 })).toBeNull();
  expect(await warningFor("PUT", "services/api/one", { address: "a.example", meta: { ttl: "60" } })).toBeNull();
});

test("the client warns once for each option", async () => {
  using warn = vi.spyOn(console, "warn").mockReturnValue();
  await connectAll(server.url).limiter("short", { limit: 5, per: "60ms" }).take("ann");
  await connectAll(server.url).queue("mail").put("hello", { delay: "30ms" });
  expect(warn).not.toHaveBeenCalled();
  for (const q of [connectAll(server.url), connectAll(server.url)]) {
    await (await q.lock("report", { ttl: 86400 })).release();
    await q.limiter("login", { limit: 5, per: 60 }).take("ann");
    await q.queue("mail").put("hello", { delay: 30 });
  }
  expect(warn.mock.calls.map(([line]) => String(line).split(" has no unit")[0])).toEqual([
    "quorate: ttl 86400",
    "quorate: per 60",
    "quorate: delay 30",
  ]);
});

test("waits, reservations and backoffs are checked too", async () => {
  expect(await warningFor("POST", "locks/free?wait=30")).toMatch(/^wait 30 /);
  const tooShort = await fetch(`${server.url}/v1/locks/free?wait=30`, { method: "POST" });
  expect([tooShort.status, tooShort.headers.get("quorate-warning")]).toEqual([423, expect.stringMatching(/^wait 30 /)]);
  expect(await warningFor("POST", "limits/api/bob?limit=5&per=1m&reserve=2&for=5")).toMatch(/^for 5 /);
  expect(await warningFor("GET", "groups/workers?stableFor=5")).toMatch(/^stableFor 5 /);
  expect(await warningFor("GET", "groups/workers?stableFor=300")).toBeNull();
  const target = { url: "https://app.test/hook" };
  expect(await warningFor("PUT", "queues/a/target", { ...target, backoff: { min: 5 } })).toMatch(/^backoff.min 5 /);
  expect(await warningFor("PUT", "queues/a/target", { ...target, backoff: { max: 3600 } })).toMatch(/^backoff.max 3600 /);
});

test("the client warns about a wait that its caller has written, and not about the time that remains of one", async () => {
  const warn = vi.spyOn(console, "warn").mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  const q = connectAll(server.url);
  await (await q.lock("short", { wait: "90ms" })).release();
  await q.queue("empty").take({ wait: "30ms" });
  expect(warn).not.toHaveBeenCalled();
  await q.queue("empty").take({ wait: 30 });
  expect(warn.mock.calls).toEqual([[expect.stringContaining("wait 30 has no unit")]]);
});

test("a schedule with an ambiguous time zone gets a warning that names the zone in use", async () => {
  const warningOf = (schedule: object) => warningFor("PUT", "schedules/report", { cron: "0 9 1 7 *", queue: "reports", ...schedule });
  for (const tz of ["UTC", "CET", "Europe/London"]) expect(await warningOf({ tz })).toBeNull();
  expect(await warningOf({ cron: "CRON_TZ=ist 0 9 1 7 *" })).toMatch(/^ist is an ambiguous time zone.* Asia\/(Calcutta|Kolkata)/);
  expect(await warningOf({ tz: "BST" })).toContain("uses Asia/Dhaka");
  expect(await warningFor("GET", "schedules/report")).toContain("uses Asia/Dhaka");
});
