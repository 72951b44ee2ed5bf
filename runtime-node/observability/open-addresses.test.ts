import { expect, test } from "vitest";
import { parseClientUrl } from "../config/client-url.ts";
import { openWarning } from "./open-addresses.ts";

const warningFor = (urls: readonly string[], { certificate = false, enabled = false, users = [] as string[] } = {}): string | undefined =>
  openWarning(urls.map(parseClientUrl), certificate, {
    enabled,
    user: (name) => (users.includes(name) ? { name, hash: "", roles: [] } : undefined),
  });

test.each([
  ["http://0.0.0.0:2379", "quorate user add root:PASSWORD && quorate auth enable"],
  ["http://[::]:2379", "quorate user add root:PASSWORD && quorate auth enable"],
  ["http://10.0.0.5:4001", "quorate user add root:PASSWORD --endpoints http://10.0.0.5:4001 && quorate auth enable --endpoints http://"],
  ["http://store.internal:2379", "--endpoints http://store.internal:2379"],
])("%s is exposed: the warning lists the commands that secure it", (url, commands) => {
  const warning = warningFor(["http://127.0.0.1:2379", url]);
  expect(warning).toContain(`can reach ${url} can`);
  expect(warning).toContain(commands);
});

test("a user root that exists is not added again", () => {
  expect(warningFor(["http://0.0.0.0:2379"], { users: ["root"] })).toMatch(/turn it on with: quorate auth enable$/);
});

test("there is no warning on loopback, with authentication, or where client certificates are required", () => {
  expect(warningFor(["http://127.0.0.1:2379", "http://localhost:1", "http://[::1]:2379", "http://127.1.2.3:1"])).toBeUndefined();
  expect(warningFor(["http://0.0.0.0:2379"], { enabled: true })).toBeUndefined();
  expect(warningFor(["https://0.0.0.0:2379"], { certificate: true })).toBeUndefined();
  expect(warningFor(["https://0.0.0.0:2379", "http://0.0.0.0:2379"], { certificate: true })).toContain("reach http://0.0.0.0:2379 can");
});
