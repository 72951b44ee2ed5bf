/** Which web pages may use the store, by the headers that browsers send. */
import { describe, expect, test } from "vitest";
import { Access } from "./access.ts";

interface Sent {
  readonly method?: string;
  readonly certificateName?: string;
  readonly [header: string]: string | undefined;
}

const GOOD = "https://good.example";
const EVIL = "https://evil.example";

/** @param hosts `--host-whitelist` */
function statusOf(sent: Sent, { hasUsers = false, hosts = ["*"] }: { hasUsers?: boolean; hosts?: string[] } = {}): number {
  const site = { hasUsers: () => hasUsers, clientUrls: () => ["http://m1.example:2379", "http://m2.example:2379/"] };
  const access = new Access({ corsOrigins: ["*", GOOD], hosts }, site);
  const { method = "POST", certificateName, ...headers }: Sent = { host: "127.0.0.1:2379", ...sent };
  return access.refusePage({ method, path: "/v1/txn", header: (name) => headers[name], certificateName })?.status ?? 200;
}

describe("without authentication", () => {
  test.each<[string, Sent]>([
    ["a program", {}],
    ["the page of an origin that --cors names", { origin: GOOD }],
    ["a page on localhost", { origin: "http://localhost:5173" }],
    ["a page on a name below localhost", { origin: "https://app.localhost" }],
    ["a page on 127.0.0.1", { origin: "http://127.0.0.1:1" }],
    ["a page on ::1", { origin: "http://[::1]:8080" }],
    ["an app whose pages are at localhost with a scheme of its own", { origin: "tauri://localhost" }],
    ["a page of the server on an address", { host: "10.0.0.5:2379", origin: "http://10.0.0.5:2379" }],
    ["a page of the server on a name of the local network", { host: "store.internal:2379", origin: "http://store.internal:2379" }],
    ["a page of the server on a name without a dot", { host: "store:2379", origin: "http://store:2379" }],
    ["a page of the server behind a proxy with TLS", { host: "store.example", origin: "https://store.example" }],
    ["the same, if the proxy changes the host", { origin: "https://store.example", "x-forwarded-host": "store.example" }],
    ["the same, as a browser reports it", { origin: "https://store.example", "sec-fetch-site": "same-origin" }],
    ["the console of another member", { origin: "http://m2.example:2379" }],
    ["a typed address", { method: "GET", "sec-fetch-site": "none", "sec-fetch-mode": "navigate", "sec-fetch-dest": "document" }],
    ["a followed link", { method: "GET", "sec-fetch-site": "cross-site", "sec-fetch-mode": "navigate", "sec-fetch-dest": "document" }],
    ["an image on a page of this machine", { method: "GET", "sec-fetch-site": "cross-site", referer: "http://localhost:5173/" }],
  ])("%s is allowed", (_, sent) => {
    expect(statusOf(sent)).toBe(200);
  });

  test.each<[string, Sent]>([
    ["a page of another site", { origin: EVIL }],
    ["its reads", { method: "GET", origin: EVIL }],
    ["a page of another host of the same site", { origin: "https://blog.store.example", "sec-fetch-site": "same-site" }],
    ["a sandboxed frame or a file", { origin: "null" }],
    ["a host that only begins like localhost", { origin: "http://localhost.evil.example" }],
    ["a host that only begins like 127.0.0.1", { origin: "http://127.0.0.1.evil.example" }],
    ["a page whose name points to this server", { host: "evil.example:2379", origin: "http://evil.example:2379" }],
    ["an image", { method: "GET", "sec-fetch-site": "cross-site", "sec-fetch-mode": "no-cors", "sec-fetch-dest": "image" }],
    ["an image with the address of its page", { method: "GET", "sec-fetch-site": "cross-site", referer: `${EVIL}/` }],
    ["a frame", { method: "GET", "sec-fetch-site": "cross-site", "sec-fetch-mode": "navigate", "sec-fetch-dest": "iframe" }],
    ["a form", { "sec-fetch-site": "cross-site", "sec-fetch-mode": "navigate", "sec-fetch-dest": "document" }],
  ])("%s is refused", (_, sent) => {
    expect(statusOf(sent)).toBe(403);
  });

  test("the server's own name may be any that --host-whitelist allows", () => {
    const sent = { host: "store.example", origin: "http://store.example" };
    expect([statusOf(sent), statusOf(sent, { hosts: ["store.example"] })]).toEqual([403, 200]);
  });

  test("`null` and others can be named", () => {
    const access = new Access({ corsOrigins: ["null"], hosts: ["*"] }, { hasUsers: () => false, clientUrls: () => [] });
    const header = (name: string): string | undefined => (name === "origin" ? "null" : undefined);
    expect(access.refusePage({ method: "POST", path: "/", header })).toBeUndefined();
  });
});

test("with authentication, pages are allowed unless the browser's certificate identifies the user", () => {
  const page = { origin: EVIL, "sec-fetch-site": "cross-site" };
  expect(statusOf(page, { hasUsers: true })).toBe(200);
  expect(statusOf({ ...page, certificateName: "ann" }, { hasUsers: true })).toBe(403);
  expect(statusOf({ ...page, certificateName: "ann", authorization: "Bearer q1.x" }, { hasUsers: true })).toBe(200);
});

test.each([
  ["/v1/txn", '"code":"foreign_origin"'],
  ["/v2/keys/a", '"errorCode":300'],
  ["/v3/kv/put", '"code":7'],
  ["/console", "web pages of other sites"],
])("the refusal at %s has the format of its API, and names the setting", (path, text) => {
  const access = new Access({ corsOrigins: ["*"], hosts: ["*"] }, { hasUsers: () => false, clientUrls: () => [] });
  const reply = access.refusePage({ method: "POST", path, header: (name) => (name === "origin" ? EVIL : undefined) });
  expect(reply?.body).toContain(text);
  expect(reply?.body).toContain(`add ${EVIL} to --cors`);
});
