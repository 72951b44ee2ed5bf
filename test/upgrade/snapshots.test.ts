/** `quorate snapshot` of the first release works with a server of this build, and the reverse. So do their files, as far as that release can. */
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { FIRST_RELEASE, NEEDS_HISTORY, hasRelease, unpackRelease } from "../helpers/release.ts";
import { runCommand } from "../helpers/run-command.ts";
import { freePort } from "../helpers/free-port.ts";
import { QUORATE_SCRIPT, startQuorate } from "../helpers/start-quorate.ts";
import { startServer } from "../helpers/start-server.ts";
import { tempDir } from "../helpers/temp-dir.ts";
import { untilTrue } from "../helpers/until-ready.ts";

describe.skipIf(!hasRelease(FIRST_RELEASE))(`snapshots of the first release and of this build (${NEEDS_HISTORY})`, () => {
  test("are saved from servers of both, by the commands of both, and restored by the same command", async () => {
    const folder = tempDir("snapshots");
    const first = join(unpackRelease(FIRST_RELEASE), "runtime-node", "quorate.js");
    const startFirst = async (dataDir: string) => {
      const port = await freePort(); // another process may take that of a server that has stopped
      const url = `http://127.0.0.1:${port}`;
      const args = [first, "serve", "--listen-client-urls", url, "--data-dir", dataDir];
      return startServer({ name: "first release", command: process.execPath, args, port, dataDir });
    };
    // The data of this build comes from the first release, which can still read it, unlike that of a new cluster.
    const former = await startFirst(join(folder, "first"));
    // The third entry of the log says that the member has started. Without it, the next start would count as the first one.
    await untilTrue(
      async () => {
        const reply = await fetch(`${former.url}/v3/maintenance/status`, { method: "POST", body: "{}" });
        return Number(((await reply.json()) as { raftIndex?: string }).raftIndex) >= 3;
      },
      { what: () => "the first release has announced its start" },
    );
    await former.kill("SIGTERM");
    const servers = [await startQuorate({ dataDir: join(folder, "first") }), await startFirst(join(folder, "second"))];
    const run = async (script: string, ...more: string[]): Promise<string> => {
      const done = await runCommand(process.execPath, [script, ...more]);
      expect(done, done.stderr).toMatchObject({ code: 0 });
      return done.stdout;
    };
    for (const [at, server] of servers.entries()) {
      await run(QUORATE_SCRIPT, "put", "k", `from ${at}`, "--endpoints", server.url);
      for (const [by, script] of [first, QUORATE_SCRIPT].entries()) {
        const file = join(folder, `${at}-${by}.snap`);
        await run(script, "snapshot", "save", file, "--endpoints", server.url);
        expect(await run(script, "snapshot", "restore", file, "--data-dir", `${file}.data`)).toMatch(/Revision \d+, raised from 2;/);
      }
    }
    await Promise.all(servers.map((server) => server.stop()));
  });
});
