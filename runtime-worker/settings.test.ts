import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { type Env, SettingError, settingsOf, warningsOf } from "./settings.ts";

const of = (vars: Record<string, unknown>) => settingsOf(vars as unknown as Env);

test("without variables, the defaults apply", () => {
  expect(of({})).toEqual({
    names: null,
    pushHosts: [],
    pushBindings: new Map(),
    serviceCheckHosts: [],
    trustedIssuers: [],
    isOpen: false,
    hostSuffix: null,
    adminToken: null,
    jurisdiction: null,
    locationHint: null,
    quotaBytes: 200_000_000,
    maxRequestBytes: 1_572_864,
    maxTxnOps: 128,
    autoCompactionRevisions: 10_000,
    historyGivesWay: true,
    authTokenTtlMs: 300_000,
    upgradeHoldMs: 72 * 3_600_000,
    enableV2: true,
    corsOrigins: ["*"],
    hasAuditLog: false,
    backupEveryMs: 86_400_000,
    backupsKept: 30,
  });
});

test("variables are read, and empty ones are ignored", () => {
  const settings = of({
    NAMESPACE_NAMES: "a, b",
    HOST_SUFFIX: "Example.org",
    ADMIN_TOKEN: "",
    JURISDICTION: "eu",
    LOCATION_HINT: "weur",
    ENABLE_V2: "false",
  });
  expect(settings).toMatchObject({
    hostSuffix: ".example.org",
    adminToken: null,
    jurisdiction: "eu",
    locationHint: "weur",
    enableV2: false,
  });
  expect([...settings.names!]).toEqual(["a", "b"]);
});

test.each([
  ["QUOTA_BYTES", "10000000000"],
  ["QUOTA_BYTES", "1e3"],
  ["MAX_REQUEST_BYTES", "2000000"],
  ["MAX_TXN_OPS", "0"],
  ["BACKUP_EVERY", "daily"],
  ["AUTH_TOKEN_TTL", "0s"],
  ["JURISDICTION", "mars"],
  ["LOCATION_HINT", "moon"],
  ["ENABLE_V2", "yes"],
])("%s=%s is refused by name", (name, value) => {
  expect(() => of({ [name]: value })).toThrow(`${name} is invalid; expected `);
});

test("the variables in wrangler.toml change no default", () => {
  const toml = readFileSync(new URL("../wrangler.toml", import.meta.url), "utf8");
  const variables = [...toml.matchAll(/^([A-Z_]+) = "(.*)"$/gm)].map(([, name, value]) => [name!, value!] as const);
  expect(of(Object.fromEntries(variables))).toEqual(of({}));
});

test("booleans, numbers and arrays of wrangler.toml are read", () => {
  const vars = { OPEN: true, ENABLE_V2: false, BACKUPS_KEPT: 0, BACKUP_EVERY: 60, NAMESPACE_NAMES: ["a", 7], CORS: [] };
  expect(of(vars)).toMatchObject({ isOpen: true, enableV2: false, backupsKept: 0, backupEveryMs: 60_000, corsOrigins: [] });
  expect(of(vars).names).toEqual(new Set(["a", "7"]));
  expect(of({ OPEN: false, NAMESPACE_NAMES: ["*"] })).toMatchObject({ isOpen: false, names: null });
});

test.each([
  ["ADMIN_TOKEN", false],
  ["OPEN", [true]],
  ["CORS", true],
  ["HOST_SUFFIX", { a: 1 }],
])("%s = %j has the wrong type, and is refused by name", (name, value) => {
  expect(() => of({ [name]: value })).toThrow(`${name} is `);
});

test("every variable is refused by name, and without its value", () => {
  const names = new Set<string>();
  of(new Proxy({}, { get: (_, name: string) => void names.add(name) }));
  expect(names.size).toBeGreaterThan(20);
  const acceptsAnyText = ["NAMESPACE_NAMES", "HOST_SUFFIX", "ADMIN_TOKEN", "CORS"];
  const rules = [{ claims: { sub: "a" }, user: "a", allow: ["hunter2"] }];
  const tables = [{ issuer: "https://issuer.example", audience: "a", rules }];
  for (const name of names) {
    for (const value of acceptsAnyText.includes(name) ? [tables] : [tables, "hunter2!"]) {
      const read = () => of({ [name]: value });
      expect(read).toThrow(SettingError);
      expect(read).toThrow(name);
      expect(read).not.toThrow("hunter2");
    }
  }
});

test("values that can never match get a warning", () => {
  expect(warningsOf(of({ HOST_SUFFIX: "store.example", CORS: "*, http://localhost:5173, capacitor://localhost" }))).toEqual([]);
  const warnings = warningsOf(of({ HOST_SUFFIX: "*.store.example", CORS: "shop.example, https://shop.example/" }));
  expect(warnings.map((warning) => warning.split(" matches")[0])).toEqual(["HOST_SUFFIX", "entry 1 of CORS", "entry 2 of CORS"]);
});
