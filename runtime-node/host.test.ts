import { expect, test } from "vitest";
import { ConfigError } from "./config/config-error.ts";
import { readSettings } from "./config/config.ts";
import { type Host, hostOf, missingFeatures, NOT_ON_DENO, refuseOn, servesGrpc } from "./host.ts";

const NODE: Host = { name: "Node", version: "24.21.0" };
const DENO: Host = { name: "Deno", version: "2.9.6" };
const BUN: Host = { name: "Bun", version: "1.4.5" };

test("hostOf() distinguishes Deno and Bun from Node", () => {
  expect(hostOf({ node: "24.21.0" })).toEqual(NODE);
  expect(hostOf({ node: "26.3.0", deno: "2.9.6" })).toEqual(DENO);
  expect(hostOf({ node: "26.3.0", bun: "1.4.5" })).toEqual(BUN);
});

test("refuseOn() refuses each flag that Deno's TLS would ignore; Node supports them", () => {
  for (const flag of Object.keys(NOT_ON_DENO)) {
    const value = flag === "cipher-suites" ? "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256" : "x.example";
    const settings = readSettings({ [flag]: value }, {});
    expect(() => refuseOn(DENO, settings), flag).toThrow(new RegExp(`^--${flag} is not supported on Deno 2.9.6`));
    expect(() => refuseOn(NODE, settings), flag).not.toThrow();
  }
  expect(() => refuseOn(DENO, readSettings({ "listen-client-urls": "https://127.0.0.1:1" }, {}))).not.toThrow();
});

test("refuseOn() refuses TLS on Bun, for clients, metrics and members", () => {
  for (const flag of ["listen-client-urls", "listen-metrics-urls", "listen-peer-urls"]) {
    const settings = readSettings({ [flag]: "https://127.0.0.1:1" }, {});
    expect(() => refuseOn(BUN, settings), flag).toThrow(ConfigError);
    expect(() => refuseOn(DENO, settings), flag).not.toThrow();
  }
  expect(() => refuseOn(BUN, readSettings({}, {}))).not.toThrow();
});

test("only Bun lacks gRPC, which is logged", () => {
  expect([NODE, DENO, BUN].map(servesGrpc)).toEqual([true, true, false]);
  expect(missingFeatures(BUN)).toContain("gRPC is not served on Bun 1.4.5");
  expect(missingFeatures(DENO)).toBeUndefined();
});
