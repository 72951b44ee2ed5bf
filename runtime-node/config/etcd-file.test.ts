/** `ETCD_CONFIG_FILE`, and the members that 0.8 ran without it. test/upgrade/etcd-settings.test.ts has real ones. */
import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { serveSettings } from "../../test/helpers/serve-settings.ts";
import { tempDir } from "../../test/helpers/temp-dir.ts";
import type { MemberSettings } from "./config.ts";
import { WHOLE_FILE, recordExemptions } from "./exemptions.ts";

const workingDirectory = process.cwd();
beforeEach(() => process.chdir(tempDir("etcd-file")));
afterEach(() => process.chdir(workingDirectory));

const USUAL = "quorate.data";
const STRICT = "data-dir: volume\nlisten-client-urls: https://127.0.0.1:1\nclient-cert-auth: true\n";

function read(text: string, variables: Record<string, string> = {}, ...args: string[]): MemberSettings {
  writeFileSync("etcd.yml", text);
  return serveSettings(args, { ETCD_CONFIG_FILE: "etcd.yml", ...variables });
}

/** Leaves data as 0.8 does. */
function addMember(directory: string): void {
  mkdirSync(directory, { recursive: true });
  writeFileSync(`${directory}/identity`, "");
}

/** Records what a start does. */
function started(resolved: MemberSettings): MemberSettings {
  addMember(resolved.settings["data-dir"]);
  recordExemptions(resolved.settings["data-dir"], [...resolved.ignored.keys()]);
  return resolved;
}

describe("the file in ETCD_CONFIG_FILE", () => {
  test("overrides etcd's variables, but not ours or flags, and each conflict is logged", () => {
    const variables = { ETCD_DATA_DIR: "other", ETCD_MAX_TXN_OPS: "7", QUORATE_LOG_LEVEL: "debug" };
    const { settings, warnings } = read("name: a\ndata-dir: volume\nlog-level: warn", variables, "--name=b");
    expect(settings).toMatchObject({ name: "b", "data-dir": "volume", "log-level": "debug", "max-txn-ops": 7 });
    expect(warnings).toEqual([
      "--name overrides a different value in etcd.yml line 1: name",
      "etcd.yml line 2: data-dir overrides a different value in ETCD_DATA_DIR",
      "QUORATE_LOG_LEVEL overrides a different value in etcd.yml line 3: log-level",
    ]);
  });

  test("yields to another settings file, with a warning", () => {
    writeFileSync("own.yml", "name: own");
    expect(read("name: a", { QUORATE_CONFIG_FILE: "own.yml" })).toMatchObject({
      settings: { name: "own" },
      warnings: ["own.yml is read instead of etcd.yml, the file in ETCD_CONFIG_FILE"],
    });
  });

  test("requires its certificates whatever the flags are", () => {
    expect(() => read(STRICT, {}, "--listen-client-urls=http://127.0.0.1:1")).toThrow("but --listen-client-urls would lift that");
    expect(() => read(STRICT, {}, "--client-cert-auth=false")).toThrow("but --client-cert-auth would lift that");
    expect(read(STRICT, {}, "--listen-client-urls=https://127.0.0.1:2").settings["client-cert-auth"]).toBe(true);
  });

  test("requires its certificates at a second address too", () => {
    const variables = { ETCD_LISTEN_CLIENT_HTTP_URLS: "http://127.0.0.1:2" };
    expect(() => read(STRICT, variables)).toThrow("but ETCD_LISTEN_CLIENT_HTTP_URLS would lift that");
  });

  test("is not mixed with variables into a compaction that neither asks for", () => {
    const variables = { ETCD_AUTO_COMPACTION_MODE: "revision", ETCD_AUTO_COMPACTION_RETENTION: "1000" };
    expect(() => read("auto-compaction-retention: '1'", variables)).toThrow("set both in one place");
    expect(read("name: a", variables).settings).toMatchObject({ "auto-compaction-mode": "revision" });
    expect(read("auto-compaction-mode: periodic\nauto-compaction-retention: '1'", variables).warnings).toHaveLength(2);
  });

  test("must exist", () => {
    expect(() => serveSettings([], { ETCD_CONFIG_FILE: "none.yml" })).toThrow("cannot read ETCD_CONFIG_FILE none.yml");
  });
});

describe("the file in --config-file, beside variables that etcd would ignore", () => {
  beforeEach(() => writeFileSync("own.yml", STRICT));
  const readOwn = (variables: Record<string, string>): MemberSettings => serveSettings(["--config-file=own.yml"], variables);
  const OPEN = { ETCD_LISTEN_CLIENT_URLS: "http://127.0.0.1:1" };

  test("requires its certificates, unless our own variable lifts that", () => {
    expect(() => readOwn(OPEN)).toThrow("but ETCD_LISTEN_CLIENT_URLS would lift that");
    expect(readOwn({ QUORATE_LISTEN_CLIENT_URLS: OPEN.ETCD_LISTEN_CLIENT_URLS }).warnings).toHaveLength(1);
  });

  test("does not stop a member of 0.8, which logs an error at each start", () => {
    addMember("volume");
    for (let start = 0; start < 2; start++) expect([...started(readOwn(OPEN)).ignored.values()].join()).toContain("access may be open");
  });

  test("never loses its data to an empty directory", () => {
    expect(readOwn({ ETCD_DATA_DIR: "other" }).settings["data-dir"]).toBe("other");
    addMember("volume");
    expect(() => readOwn({ ETCD_DATA_DIR: "other" })).toThrow(/ETCD_DATA_DIR is other, but there is data in .*volume/);
  });
});

describe("a member of this release", () => {
  test("is refused like a new one, although it has data", () => {
    started(serveSettings([]));
    expect(() => serveSettings([], { ETCD_WAL_DIR: "w" })).toThrow("ETCD_WAL_DIR is not supported");
    expect(() => serveSettings([], { ETCD_CONFIG_FILE: "none.yml" })).toThrow("cannot read");
    expect(() => read("client-cert-auht: true")).toThrow("did you mean client-cert-auth?");
  });

  test("is not replaced by an empty one", () => {
    started(serveSettings([]));
    expect(() => read(STRICT)).toThrow(/data-dir is volume, but there is data in .*quorate.data/);
  });
});

describe("a member of 0.8", () => {
  beforeEach(() => addMember(USUAL));

  test("gets the file's rules for clients, and keeps its data, name and cluster at each start", () => {
    const text = `${STRICT}name: a\nforce-new-cluster: true\npeer-auto-tls: true\ninitial-cluster-state: new`;
    for (let start = 0; start < 2; start++) {
      const { settings, ignored } = started(read(text));
      expect(settings).toMatchObject({ "client-cert-auth": true, "listen-client-urls": ["https://127.0.0.1:1"] });
      expect(settings).toMatchObject({ "data-dir": USUAL, name: "default", "force-new-cluster": false, "peer-auto-tls": false });
      expect([...ignored.keys()]).toEqual(["name", "data-dir", "force-new-cluster", "peer-auto-tls"]);
    }
  });

  test.each([{}, { ETCD_DATA_DIR: USUAL }, { QUORATE_DEFAULT_DATA_DIR: USUAL }])(
    "keeps its data beside other data, with %j",
    (variables) => {
      addMember("volume");
      expect(read(STRICT, variables).settings["data-dir"]).toBe(USUAL);
    },
  );

  test("follows the whole file once its data was moved", () => {
    started(read(`${STRICT}name: a`));
    renameSync(USUAL, "volume");
    expect(read(`${STRICT}name: a`)).toMatchObject({ settings: { name: "a", "data-dir": "volume" }, ignored: new Map() });
  });

  test("keeps its history, and opens no second address", () => {
    const text = "auto-compaction-mode: revision\nauto-compaction-retention: '10000'\nlisten-client-http-urls: http://127.0.0.1:2";
    const variables = { ETCD_AUTO_COMPACTION_RETENTION: "8" };
    const before = serveSettings([], variables).settings;
    for (let start = 0; start < 2; start++) expect(started(read(text, variables)).settings).toEqual(before);
  });

  test("keeps the certificates that its variables require", () => {
    const { settings, ignored } = read("client-cert-auth: false", { ETCD_CLIENT_CERT_AUTH: "true" });
    expect(settings["client-cert-auth"]).toBe(true);
    expect(ignored.get("client-cert-auth")).toContain("keeps true (ETCD_CLIENT_CERT_AUTH)");
  });

  test("ignores the variables and lines that are refused, but no new ones and no flags", () => {
    expect(() => serveSettings(["--wal-dir=w"])).toThrow("--wal-dir is not supported");
    const { settings, ignored } = started(read("client-cert-auth: true\nproxy: on\ncolour: red", { ETCD_WAL_DIR: "w" }));
    expect([settings["client-cert-auth"], [...ignored.keys()]]).toEqual([true, ["proxy", "colour", "wal-dir"]]);
    expect(serveSettings([], { ETCD_WAL_DIR: "w" }).ignored.size).toBe(1);
    expect(() => serveSettings([], { ETCD_DISCOVERY_SRV: "example.com" })).toThrow("is not supported");
  });

  test("keeps the exemptions that 0.9 has stored, and no others", () => {
    writeFileSync(`${USUAL}/ignored-settings`, "name\nwal-dir\n");
    expect([...read("name: a", { ETCD_WAL_DIR: "w" }).ignored.keys()]).toEqual(["name", "wal-dir"]);
    expect(() => read("proxy: on")).toThrow("is not supported");
  });

  test.each(["name: [a", "max-txn-ops: many", ""])("starts without the unusable file %j, until it has once applied it", (text) => {
    const { settings, ignored } = started(read(text));
    expect(settings["data-dir"]).toBe(USUAL);
    expect(ignored.get(WHOLE_FILE)).toContain("access may be open");
    expect(started(read(STRICT)).settings).toMatchObject({ "data-dir": USUAL, "client-cert-auth": true });
    expect(() => read(text)).toThrow("etcd.yml");
  });
});
