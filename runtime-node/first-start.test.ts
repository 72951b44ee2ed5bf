/** Whatever a failed first start leaves behind must not pass for the data of release 0.8, whose member may ignore its settings file. */
import { once } from "node:events";
import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { serveSettings } from "../test/helpers/serve-settings.ts";
import { tempDir } from "../test/helpers/temp-dir.ts";
import { WHOLE_FILE } from "./config/exemptions.ts";
import type { Settings } from "./config/settings.ts";
import { MemberFileSystem } from "./member-files.ts";
import { createLogger } from "./observability/logger.ts";
import { type RunningServer, startServer } from "./server.ts";

let directory = "";
beforeEach(() => void (directory = join(tempDir("first-start"), "data")));

const start = (settings: Partial<Settings> = {}): Promise<RunningServer> =>
  startServer({ "data-dir": directory, "listen-client-urls": ["http://127.0.0.1:0"], ...settings }, createLogger("fatal", false));

function expectFileRequired(): void {
  const variables = { ETCD_DATA_DIR: directory, ETCD_CONFIG_FILE: join(directory, "missing.yml") };
  expect(() => serveSettings([], variables)).toThrow("cannot read ETCD_CONFIG_FILE");
}

/** Lets the disk fail from a step on, so that nothing can be cleaned up either. @returns a function that repairs it */
function failDiskAfter(steps: number): () => void {
  let left = steps;
  const spies = (["makeDirectory", "lock", "open", "rename", "syncDirectory"] as const).map((name) => {
    const original = MemberFileSystem.prototype[name] as (...args: unknown[]) => Promise<never>;
    return vi.spyOn(MemberFileSystem.prototype, name).mockImplementation(function (this: MemberFileSystem, ...args: unknown[]) {
      return left-- > 0 ? original.apply(this, args) : Promise.reject(Object.assign(new Error("I/O error"), { code: "EIO" }));
    });
  });
  return () => spies.forEach((spy) => spy.mockRestore());
}

test("the settings file is required after a failure at each step on the disk", async () => {
  const hasIdentityAfterFailure = new Set<boolean>();
  let server: RunningServer | undefined;
  for (let steps = 0; server === undefined; steps++) {
    rmSync(directory, { recursive: true, force: true });
    const repair = failDiskAfter(steps);
    server = await start()
      .catch((error: Error) => {
        expect(error.message).toContain("I/O error");
        return undefined;
      })
      .finally(repair);
    if (server === undefined) hasIdentityAfterFailure.add(existsSync(join(directory, "identity")));
    else await server.close();
    expectFileRequired();
  }
  expect([...hasIdentityAfterFailure]).toEqual([false, true]);
});

test.each(["listen-client-urls", "listen-client-http-urls", "listen-peer-urls", "listen-metrics-urls"])(
  "the settings file is required after the port of %s was taken",
  async (name) => {
    const other = createServer().listen(0, "127.0.0.1");
    onTestFinished(() => void other.close());
    await once(other, "listening");
    await expect(start({ [name]: [`http://127.0.0.1:${(other.address() as AddressInfo).port}`] })).rejects.toThrow("EADDRINUSE");
    expectFileRequired();
  },
);

test("a new member does not inherit the exemptions of a deleted one", async () => {
  mkdirSync(directory);
  writeFileSync(join(directory, "ignored-settings"), `${WHOLE_FILE}\n`);
  await (await start()).close();
  expectFileRequired();
});

test.each(["log", "restore.part", "new-cluster"])("a folder %s without a member gives no exemption", (name) => {
  mkdirSync(join(directory, name), { recursive: true });
  expectFileRequired();
});
