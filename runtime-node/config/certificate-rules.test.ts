import { expect, test } from "vitest";
import { readSettings } from "./config.ts";

const PAIR = { "cert-file": "cert.pem", "key-file": "key.pem" };
const METRICS = { "listen-metrics-urls": "https://127.0.0.1:2381" };

test.each([
  ["cert-file", PAIR, "listen-client-urls"],
  ["auto-tls", { "auto-tls": "true" }, "listen-client-urls"],
  ["trusted-ca-file", { ...PAIR, ...METRICS, "trusted-ca-file": "ca.pem" }, "listen-client-urls"],
  ["peer-cert-file", { "peer-cert-file": "cert.pem", "peer-key-file": "key.pem" }, "listen-peer-urls"],
  ["peer-client-cert-auth", { "peer-client-cert-auth": "true", "listen-peer-urls": "http://127.0.0.1:2380" }, "listen-peer-urls"],
])("--%s is refused if no address has TLS", (name, flags, address) => {
  expect(() => readSettings(flags, {})).toThrow(
    new RegExp(`^--${name} is set, but no address in ${address} has TLS: set it, for example to https://`),
  );
});

test.each([
  { ...PAIR, ...METRICS },
  { ...PAIR, "trusted-ca-file": "ca.pem", "listen-client-urls": "https://0.0.0.0:2379,http://127.0.0.1:2378" },
  { ...PAIR, "listen-client-urls": "https://0.0.0.0:2379", "listen-metrics-urls": "http://0.0.0.0:2381" },
])("a plain address beside one with TLS is accepted: %j", (flags) => {
  expect(() => readSettings(flags, {})).not.toThrow();
});
