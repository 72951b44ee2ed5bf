/** The table "Requests and grants" of the guide to the middleware is true in workerd, for the first request of an isolate and for the next. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { workerdBinary } from "../../../runtime-worker/local/workerd.ts";
import { type DeployedServer, startDeployed } from "../../support/servers/start-deployed.ts";
import { PROJECT_ROOT } from "../../support/servers/start-quorate.ts";
import { type WorkerProcess, startWorker } from "../../support/workers/start-worker.ts";

const GUIDE = readFileSync(join(PROJECT_ROOT, "docs", "guides", "hono-middleware.md"), "utf8");

/** The requests before and after the handler, and the grant, in the row that begins with this code. */
function rowOf(code: string): { readonly counts: number[]; readonly grant: string } {
  const table = GUIDE.slice(GUIDE.indexOf("## Requests and grants")).split("\n");
  const [, , before, after, grant] = table.find((line) => line.startsWith(`| \`${code}\``))!.split("|");
  return { counts: [before, after].map((cell) => Number.parseInt(cell!, 10)), grant: grant!.split("`")[1]! };
}

describe.skipIf(workerdBinary() === undefined)("in a Worker", () => {
  let server: DeployedServer;
  let worker: WorkerProcess;

  beforeAll(async () => {
    server = await startDeployed();
    worker = await startWorker(join(import.meta.dirname, "round-trips-worker.ts"), { STORE: server.url });
  });
  afterAll(() => Promise.all([worker.stop(), server.stop()]));

  test.each([
    { sample: "idempotent", row: "idempotent" },
    { sample: "exclusive", row: "exclusive", name: "account" },
    { sample: "withLock", row: "withLock", name: "account" },
    { sample: "lockedUpdate", row: "withLock", name: "account", more: ["kv:last:read,write"] },
    { sample: "config", row: "config", name: "shop", warm: [0, 0] },
    { sample: "take", row: "limiter.take", name: "api" },
    { sample: "enqueue", row: "job.enqueue", name: "mail", cold: [2, 0] },
  ])(
    "$sample sends the requests that the guide says, and needs no other grant",
    async ({ sample, row, name = "", more = [], cold, warm }) => {
      const { counts, grant } = rowOf(row);
      const allow = [grant.replace("NAME", name), ...more];
      const issued = await server.fetch(`${server.url}/v1/tokens`, { method: "POST", body: JSON.stringify({ allow, ttl: "1h" }) });
      const { token } = (await issued.json()) as { token: string };
      for (const expected of [cold ?? counts, warm ?? counts]) {
        const { body, sent } = (await (await fetch(`${worker.url}/${sample}?token=${token}`)).json()) as { body: string; sent: string[] };
        expect(body, worker.output()).toBe("done");
        const before = sent.indexOf("handler");
        expect([before, sent.length - before - 1], sent.join(", ")).toEqual(expected);
      }
    },
  );
});
