import { createServer } from "node:http";
import { createServer as createTcpServer, type AddressInfo } from "node:net";
import { afterEach, describe, expect, test } from "vitest";
import { HostGuard, isHostPattern } from "./host-guard.ts";
import { nodeProber } from "./node-prober.ts";

const serviceProber = (hosts: string[]) =>
  nodeProber(new HostGuard(hosts, { setting: "--hosts" }), async () => [{ address: "127.0.0.1", family: 4 }]);

describe("allowed hosts", () => {
  const allows = (hosts: string, url: string): boolean => serviceProber(hosts.split(",")).allows(new URL(url));

  test.each([
    ["*", "http://anything/"],
    ["*,127.0.0.1", "http://127.0.0.1/"],
    ["api.internal", "https://API.internal:8443/health"],
    ["*.internal", "tcp://db.internal:5432"],
    ["10.0.0.0/8", "http://10.1.2.3/"],
    ["fd00::/8", "http://[fd00::1]:80/"],
    ["127.0.0.1", "http://127.0.0.1:8080/"],
    ["127.0.0.1", "http://0x7f.1/"], // as the URL standard writes it: 127.0.0.1
    ["a,10.0.0.1", "http://10.0.0.1/"],
  ])("%s: %s", (hosts, url) => {
    expect(allows(hosts, url)).toBe(true);
  });

  test.each([
    ["*", "http://127.0.0.1/"],
    ["*", "tcp://localhost:5432"],
    ["*", "http://[fe80::1]/"],
    ["api.internal", "http://api.internal.example/"],
    ["*.internal", "http://internal/"],
    ["*.internal", "http://notinternal/"],
    ["10.0.0.0/8", "http://11.0.0.1/"],
    ["10.0.0.0/8", "http://[::ffff:b00:1]/"],
    ["10.0.0.0/8", "http://ten.example/"], // a name is allowed by its name, whatever it resolves to
    ["127.0.0.1", "http://169.254.169.254/"],
    ["127.0.0.1", "http://localhost/"],
  ])("not %s: %s", (hosts, url) => {
    expect(allows(hosts, url)).toBe(false);
  });

  test("isHostPattern() rejects invalid patterns", () => {
    for (const good of ["*", "a", "a.b-c.d", "*.a", "10.0.0.1", "10.0.0.0/8", "fd00::/8", "::1"])
      expect(isHostPattern(good), good).toBe(true);
    for (const bad of ["", "a/8", "10.0.0.0/33", "*a", "a.*", "http://a", "a:80", "10.0.0.0/"]) expect(isHostPattern(bad), bad).toBe(false);
  });
});

describe("probes", () => {
  const prober = serviceProber(["*", "127.0.0.1"]);
  const ends: (() => void)[] = [];
  afterEach(() => ends.splice(0).forEach((end) => end()));

  async function served(status: number, more: { readonly location?: string; readonly silent?: boolean } = {}): Promise<URL> {
    const server = createServer((_request, reply) => {
      if (more.silent === true) return;
      reply.writeHead(status, more.location === undefined ? {} : { location: more.location }).end("x".repeat(100_000));
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    ends.push(() => (server.closeAllConnections(), server.close()));
    return new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}/health`);
  }

  test("status 200 to 299 is healthy", async () => {
    expect(await prober.probe(await served(200), 5_000)).toBeNull();
    expect(await prober.probe(await served(204), 5_000)).toBeNull();
    expect(await prober.probe(await served(503), 5_000)).toBe("HTTP 503");
    let followed = 0;
    const other = createServer((_request, reply) => void (followed++, reply.end()));
    await new Promise<void>((resolve) => other.listen(0, "127.0.0.1", resolve));
    ends.push(() => other.close());
    const location = `http://127.0.0.1:${(other.address() as AddressInfo).port}/`;
    expect([await prober.probe(await served(302, { location }), 5_000), followed]).toEqual(["HTTP 302", 0]);
  });

  test.each(["http", "tcp"])("a name that resolves to a loopback address needs that to be allowed: %s", async (scheme) => {
    const { port } = await served(200);
    const probe = (hosts: string, name: string) => serviceProber(hosts.split(",")).probe(new URL(`${scheme}://${name}:${port}`), 5_000);
    const refused = "app.test resolves to the loopback address 127.0.0.1, which is not allowed by --hosts";
    expect(await probe("app.test", "app.test")).toEqual({ refused });
    expect(await probe("app.test,127.0.0.1", "app.test")).toBeNull();
    expect(await probe("*", "app.test")).toEqual({ refused });
    expect(await probe("localhost", "localhost")).toBeNull();
  });

  test("a closed port and a silent server are not", async () => {
    expect(await prober.probe(await served(200, { silent: true }), 50)).toBe("no answer within 50 ms");
    const closed = await served(200);
    ends.splice(0).forEach((end) => end());
    expect(await prober.probe(closed, 5_000)).toBe("ECONNREFUSED");
    expect(await prober.probe(new URL(`tcp://127.0.0.1:${closed.port}`), 5_000)).toBe("ECONNREFUSED");
  });

  test("a TCP port is healthy if it accepts connections", async () => {
    const server = createTcpServer();
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    ends.push(() => server.close());
    expect(await prober.probe(new URL(`tcp://127.0.0.1:${(server.address() as AddressInfo).port}`), 5_000)).toBeNull();
  });
});
