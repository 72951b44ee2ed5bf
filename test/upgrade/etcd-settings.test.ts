/** Release 0.8 ignored `ETCD_CONFIG_FILE` and etcd's unsupported variables. Its members still start with them, on the same data. */
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, renameSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { Authority, hasOpenssl } from "../helpers/authority.ts";
import { freePort } from "../helpers/free-port.ts";
import { hasRelease, unpackRelease } from "../helpers/release.ts";
import { runCommand } from "../helpers/run-command.ts";
import { QUORATE_SCRIPT } from "../helpers/start-quorate.ts";
import { type ServerProcess, startServer } from "../helpers/start-server.ts";
import { tempDir } from "../helpers/temp-dir.ts";
import { WAIT_TIMEOUT_MS } from "../helpers/wait-timeout.ts";

const IGNORING_RELEASE = "05ebb5c5";
/** 0.9.0, which left data without a record of exemptions if its first start failed. */
const FAILING_RELEASE = "ac7dc8f2";

describe.skipIf(!hasRelease(IGNORING_RELEASE) || !hasOpenssl())("a member whose settings file was ignored", () => {
  test("keeps its data, requires certificates as soon as it can, and never stops requiring them", async () => {
    const folder = tempDir("ignored");
    const port = await freePort();
    const [dataDir, volume, file] = [join(folder, "data"), join(folder, "volume"), join(folder, "etcd.yml")];
    const authority = new Authority(folder);
    const { cert, key } = authority.issue("member");
    const tls = { "cert-file": cert, "key-file": key, "trusted-ca-file": authority.cert, "client-cert-auth": true };
    const lines = { name: "a", "data-dir": volume, "listen-client-urls": `https://127.0.0.1:${port}`, "client-transport-security": tls };
    writeFileSync(file, JSON.stringify(lines));
    const env = {
      ETCD_CONFIG_FILE: file,
      ETCD_DATA_DIR: dataDir,
      ETCD_WAL_DIR: join(folder, "wal"),
      ETCD_PRE_VOTE: "true",
      QUORATE_DEFAULT_LISTEN_CLIENT_URLS: `http://127.0.0.1:${port}`,
    };
    const start = async (script: string): Promise<ServerProcess> => {
      const args = [script, "serve"];
      const server = await startServer({ name: "quorate", command: process.execPath, args, port, dataDir, env, waitReady: false });
      onTestFinished(server.stop);
      await expect.poll(server.output, { timeout: WAIT_TIMEOUT_MS }).toContain("ready to serve");
      return server;
    };
    const plainUrl = `http://127.0.0.1:${port}/v1/kv/a`;

    const earlier = await start(join(unpackRelease(IGNORING_RELEASE), "runtime-node", "quorate.js"));
    expect((await fetch(plainUrl, { method: "PUT", body: "kept" })).ok).toBe(true);
    // The published address is the proof that it has served.
    const members = async (): Promise<string> => (await fetch(`http://127.0.0.1:${port}/v2/members`)).text();
    await expect.poll(members, { timeout: WAIT_TIMEOUT_MS }).toContain(`:${port}`);
    await earlier.kill("SIGTERM");

    renameSync(key, `${key}.away`);
    const withoutKey = await start(QUORATE_SCRIPT);
    expect(await (await fetch(plainUrl)).text()).toContain("kept");
    expect(withoutKey.output()).toMatch(/"error".*nothing in ETCD_CONFIG_FILE applies, so access may be open.*key-file/);
    await withoutKey.kill("SIGTERM");

    renameSync(`${key}.away`, key);
    const secured = await start(QUORATE_SCRIPT);
    const client = ["--endpoints", `https://127.0.0.1:${port}`, "--cacert", authority.cert, "--cert", cert, "--key", key];
    expect((await runCommand(process.execPath, [QUORATE_SCRIPT, "get", "a", ...client])).stdout).toContain("kept");
    expect((await fetch(plainUrl)).status).toBe(400);
    expect(secured.output()).toMatch(/"error".*data-dir does not apply/);
    expect(secured.output()).toMatch(/"error".*ETCD_WAL_DIR is not supported/);
    expect(secured.output()).toMatch(/"info".*ETCD_PRE_VOTE has no effect/);
    expect(existsSync(volume)).toBe(false);
    await secured.kill("SIGTERM");

    renameSync(key, `${key}.away`);
    const options = { env: { ...process.env, ...env }, encoding: "utf8", timeout: WAIT_TIMEOUT_MS } as const;
    const refused = spawnSync(process.execPath, [QUORATE_SCRIPT, "serve"], options);
    expect(refused).toMatchObject({ status: 2, stderr: expect.stringContaining("key-file") });
  });
});

test.skipIf(!hasRelease(FAILING_RELEASE))("data that an earlier release has written but never served gives no exemption", async () => {
  const folder = tempDir("never-served");
  const other = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => void other.close());
  await once(other, "listening");
  // Without its file, the member would fail at this port with another message, instead of serving.
  const flags = ["--data-dir", join(folder, "data"), `--listen-client-urls=http://127.0.0.1:${(other.address() as AddressInfo).port}`];
  const start = (script: string, variables: Record<string, string> = {}): string => {
    const options = { env: { ...process.env, ...variables }, encoding: "utf8", timeout: WAIT_TIMEOUT_MS } as const;
    const { stdout, stderr } = spawnSync(process.execPath, [script, "serve", ...flags], options);
    return stdout + stderr;
  };
  expect(start(join(unpackRelease(FAILING_RELEASE), "runtime-node", "quorate.js"))).toContain("is in use by another program");
  const output = start(QUORATE_SCRIPT, { ETCD_CONFIG_FILE: join(folder, "missing.yml") });
  expect(output).toContain("cannot read ETCD_CONFIG_FILE");
  expect(output).not.toContain("under 0.8");
});
