/** Who can see the metrics of namespaces. */
import { expect, onTestFinished, test } from "vitest";
import { freePort } from "../helpers/free-port.ts";
import { startQuorate } from "../helpers/start-quorate.ts";
import { untilTrue } from "../helpers/until-ready.ts";

test("with --hide-namespace-metrics, only the metrics address names the namespaces", async () => {
  const monitoring = `http://127.0.0.1:${await freePort()}`;
  const server = await startQuorate({ flags: ["--namespaces", "*", "--listen-metrics-urls", monitoring, "--hide-namespace-metrics"] });
  onTestFinished(() => server.stop());
  const write = async (): Promise<boolean> => (await fetch(`${server.url}/ns/tenant-one/v1/kv/a`, { method: "PUT", body: "1" })).ok;
  await untilTrue(write, { what: () => "the namespace exists" });
  const pageAt = async (url: string): Promise<string> => (await fetch(`${url}/metrics`)).text();
  expect(await pageAt(monitoring)).toContain('quorate_namespace_keys{namespace="tenant-one"} 1');
  const page = await pageAt(server.url);
  expect(page).toContain("etcd_server_has_leader 1");
  expect(page).not.toContain("tenant-one");
});
