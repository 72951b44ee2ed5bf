/** `ETCD_CONFIG_FILE`, and its conflicts with the other settings. */
import { mkdirSync, writeFileSync } from "node:fs";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { serveSettings } from "../../test/support/servers/serve-settings.ts";
import { tempDir } from "../../test/support/host/temp-dir.ts";
import type { MemberSettings } from "./config.ts";

const workingDirectory = process.cwd();
beforeEach(() => process.chdir(tempDir("etcd-file")));
afterEach(() => process.chdir(workingDirectory));

const USUAL = "quorate.data";
const STRICT = "data-dir: volume\nlisten-client-urls: https://127.0.0.1:1\nclient-cert-auth: true\n";

function read(text: string, variables: Record<string, string> = {}, ...args: string[]): MemberSettings {
  writeFileSync("etcd.yml", text);
  return serveSettings(args, { ETCD_CONFIG_FILE: "etcd.yml", ...variables });
}

function addMember(directory: string): void {
  mkdirSync(directory, { recursive: true });
  writeFileSync(`${directory}/identity`, "");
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

  test("requires its certificates", () => {
    expect(() => readOwn(OPEN)).toThrow("but ETCD_LISTEN_CLIENT_URLS would lift that");
    expect(() => readOwn({ QUORATE_LISTEN_CLIENT_URLS: OPEN.ETCD_LISTEN_CLIENT_URLS })).toThrow("no address in listen-client-urls has TLS");
  });

  test("never loses its data to an empty directory", () => {
    expect(readOwn({ ETCD_DATA_DIR: "other" }).settings["data-dir"]).toBe("other");
    addMember("volume");
    expect(() => readOwn({ ETCD_DATA_DIR: "other" })).toThrow(/ETCD_DATA_DIR is other, but there is data in .*volume/);
  });
});

describe("a member with data", () => {
  beforeEach(() => addMember(USUAL));

  test("is refused like a new one", () => {
    expect(() => serveSettings([], { ETCD_WAL_DIR: "w" })).toThrow("ETCD_WAL_DIR is not supported");
    expect(() => serveSettings([], { ETCD_CONFIG_FILE: "none.yml" })).toThrow("cannot read");
    expect(() => read("client-cert-auht: true")).toThrow("did you mean client-cert-auth?");
    expect(() => read("name: [a")).toThrow("etcd.yml");
  });

  test("is not replaced by an empty one", () => {
    expect(() => read(STRICT)).toThrow(/data-dir is volume, but there is data in .*quorate.data/);
  });
});
