/** The error for a mistyped address says what is wrong, and claims that nothing was written only if that is certain. */
import { expect, test } from "vitest";
import { type Fetch, acquireLock, connect, outcomeOf } from "../tiny.ts";

const url = "http://store.test/typo";
const NO_ROUTE = "404 page not found\n";

async function outcomeWith(fetch: Fetch): Promise<string> {
  const outcome = await outcomeOf(connect({ url, fetch, retry: { attempts: 1 } }).kv.put("a", "1"));
  return outcome.kind === "done" ? "done" : `${outcome.kind}: ${outcome.error.message}`;
}

test.each([
  [404, NO_ROUTE, "failed"],
  [404, "<h1>Not Found</h1>", "unknown"],
  [405, "Not Allowed", "unknown"],
  [200, "<h1>Sign in</h1>", "unknown"],
])("the response %i %j is shown", async (status, body, kind) => {
  expect(await outcomeWith(async () => new Response(body, { status }))).toBe(
    `${kind}: check that ${url} is the address of the store: unexpected response ${status} ${body.trim()}`,
  );
});

test.each([
  ["ENOTFOUND", "getaddrinfo ENOTFOUND store.test", "failed"],
  ["ECONNREFUSED", "", "failed"],
  ["ERR_TLS_CERT_ALTNAME_INVALID", "Hostname/IP does not match", "failed"],
  ["DEPTH_ZERO_SELF_SIGNED_CERT", "self-signed certificate", "failed"],
  ["", "client error (Connect): received corrupt message", "failed"],
  ["UND_ERR_SOCKET", "other side closed", "unknown"],
])("the cause %s is shown", async (code, message, kind) => {
  const error = new TypeError("fetch failed", { cause: Object.assign(new Error(message), { code }) });
  const outcome = await outcomeWith(() => Promise.reject(error));
  expect(outcome.split(":")[0]).toBe(kind);
  expect(outcome).toContain(message || code);
});

test.each([
  ["<html>\r\n<head><title>502 Bad Gateway</title></head>\r\n<body>\r\n</body>\r\n</html>\r\n", "Bad Gateway"],
  ["no healthy\nupstream\n", "no healthy upstream"],
])("the page %j of a proxy is shown in one line", async (body, line) => {
  const outcome = await outcomeWith(async () => new Response(body, { status: 502 }));
  expect(outcome).toContain(`response 502 ${line}`);
  expect(outcome).not.toMatch(/[\r\n<]/);
});

test("a wrong path ends the wait for a lock", async () => {
  const q = connect({ url, fetch: async () => new Response(NO_ROUTE, { status: 404 }) });
  await expect(acquireLock(q, "l", { wait: "1h" })).rejects.toThrow("is the address of the store");
});

test("https:// for a server without TLS is explained", async () => {
  const cause = Object.assign(new Error("error:0A00010B:SSL routines"), { code: "ERR_SSL_WRONG_VERSION_NUMBER" });
  expect(await outcomeWith(() => Promise.reject(new TypeError("fetch failed", { cause })))).toMatch(/^failed: .*does not use TLS$/);
});
