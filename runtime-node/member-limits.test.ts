import { expect, test } from "vitest";
import { readSettings } from "./config/config.ts";
import { connectionsMaxOf } from "./member-limits.ts";

const TLS = { "listen-client-urls": "http://127.0.0.1:1,https://127.0.0.1:2", "auto-tls": "true" };

test.each([
  ["what the memory can hold", {}, 50_000, 16_000],
  ["less if an address has TLS", TLS, 50_000, 3_000],
  ["what the flag says, even if it is more", { ...TLS, "max-connections": "20000" }, 50_000, 20_000],
  ["a share of the file descriptors", TLS, 1_000, 500],
])("the limit of connections is %s", (_, flags, descriptors, expected) => {
  expect(connectionsMaxOf(readSettings(flags, {}), descriptors, { plain: 16_000, secure: 3_000 })).toBe(expected);
});
