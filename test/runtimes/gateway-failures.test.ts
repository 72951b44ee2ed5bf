/** How `services.fetch` handles failing instances and a failing store, with the real connections of each runtime. */
import { once } from "node:events";
import { type ServerResponse, createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { type FullClient, connect } from "../../client/all.ts";
import { readRegistry } from "../../core/recipes/registry/registry.ts";
import { servicePrefix } from "../../core/recipes/registry/services.ts";
import { CutProxy } from "../helpers/cut-proxy.ts";
import { RUNTIME_NAMES, runtime } from "../helpers/runtimes.ts";
import { startQuorate } from "../helpers/start-quorate.ts";
import { workerd } from "../helpers/start-quorate-worker.ts";
import type { ServerProcess } from "../helpers/start-server.ts";
import type { WorkerProcess } from "../helpers/start-worker.ts";
import { untilTrue } from "../helpers/until-ready.ts";
import type { ClockedCall } from "./gateway/clocked-call.ts";
import { startGateway } from "./gateway/start.ts";

/** Longer than the gateway caches a list, or pauses after a failed read. */
const REFRESH_MS = 16_000;

let store: ServerProcess;
let link: CutProxy;
let q: FullClient;
let gateway: WorkerProcess;
let service: string;
let nowMs = 0;
let arrivals: number;
let held: ServerResponse[];

/** All instances. The first segment of a path is the ID. */
const instances = createServer({ keepAliveTimeout: 0 }, (request, response) => {
  const [, id = "", route] = request.resume().url!.split("/");
  arrivals++;
  if (id.startsWith("dead")) request.socket.resetAndDestroy();
  else if (id === "hung") held.push(response);
  else if (route === "busy") response.writeHead(503).end("busy");
  else response.end(id);
});

beforeAll(async () => {
  store = await startQuorate();
  link = await CutProxy.start(Number(new URL(store.url).port));
  q = connect(store.url);
  await once(instances.listen(0, "127.0.0.1"), "listening");
});
beforeEach(() => void ([service, arrivals, held] = [crypto.randomUUID(), 0, []]));
afterAll(async () => {
  instances.close().closeAllConnections();
  await link.stop();
  await store.stop();
});

async function announce(zone: "near" | "far", ...ids: string[]): Promise<void> {
  const { port } = instances.address() as AddressInfo;
  await Promise.all(ids.map((id) => q.services.announce(service, id, { url: `http://127.0.0.1:${port}/${id}/`, zone }, { secret: "s" })));
}

async function call(method = "GET", path = "/"): Promise<string> {
  const body = JSON.stringify({ store: link.url, service, method, path, nowMs } satisfies ClockedCall);
  return (await fetch(`${gateway.url}/clocked`, { method: "POST", body })).text();
}

/** The distinct results of calls in a row. Healthy instances are drawn in rounds, so twice their number of calls reaches all. */
async function results(count: number, method?: string, path?: string): Promise<string> {
  const seen = new Set<string>();
  for (let done = 0; done < count; done++) seen.add(await call(method, path));
  return [...seen].toSorted().join();
}

for (const name of [...RUNTIME_NAMES, "workerd"] as const) {
  describe.skipIf((name === "workerd" ? workerd : runtime(name)) === undefined)(`on ${name} (skipped without it)`, () => {
    beforeAll(async () => void (gateway = await startGateway(name, store.url, "clocked-call.ts")));
    afterAll(() => gateway.stop());

    test("a failing route ejects no instance", async () => {
      await announce("near", "a", "b", "c", "d");
      expect(await call("GET", "/busy")).toBe("busy");
      expect(await results(8)).toBe("a,b,c,d");
    });

    test("a hung instance loses its share, and its writes are neither canceled nor repeated", async () => {
      await announce("near", "hung");
      await announce("far", "a");
      const writes = [call("POST"), call("POST")];
      await untilTrue(async () => held.length === 2, { what: () => "both writes have arrived" });
      nowMs += 1_000;
      // One more write tests the instance.
      writes.push(call("POST"));
      await untilTrue(async () => held.length === 3, { what: () => "the third write has arrived" });
      expect(await Promise.race([results(5, "POST"), ...writes])).toBe("a");
      for (const response of held) response.end("late");
      expect([await Promise.all(writes), arrivals]).toEqual([["late", "late", "late"], 8]);
    });

    test("reads leave a dead zone", async () => {
      await announce("near", ...Array.from({ length: 12 }, (_, at) => `dead${at}`));
      await announce("far", "a");
      expect(await results(10)).toBe("a");
    });

    test("retries do not multiply an overload", async () => {
      await announce("near", "a", "b", "c", "d");
      expect(await results(20, "GET", "/busy")).toBe("busy");
      expect(arrivals).toBeLessThanOrEqual(20 + 9); // a fifth, and five more
    });

    test("instances outlast their leases and the store, but not their removal", async () => {
      await announce("near", "a", "b");
      expect(await results(4)).toBe("a,b");
      const { entries } = await readRegistry(q, servicePrefix(service));
      await q.store.revoke(entries.get("a")!.lease);
      await q.services.withdraw(service, "b", "s");
      const usesOnlyExpired = async (): Promise<boolean> => {
        nowMs += REFRESH_MS;
        return (await results(4)) === "a";
      };
      await untilTrue(usesOnlyExpired, { what: () => "the gateway uses only the instance whose lease has ended" });
      link.silence();
      onTestFinished(() => {
        link.cut();
        link.heal();
      });
      for (let count = 0; count < 2; count++) {
        nowMs += 200_000;
        expect(await results(4)).toBe("a");
      }
    });
  });
}
