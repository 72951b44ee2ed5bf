/** Durations without a unit keep their meaning, but implausible ones are reported by the response, the log and the client. */
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { connectAll } from "../../client/all.ts";
import { startQuorate } from "../helpers/start-quorate.ts";
import type { ServerProcess } from "../helpers/start-server.ts";

let server: ServerProcess;
beforeAll(async () => void (server = await startQuorate({ flags: ["--log-level", "warn"] })));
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
