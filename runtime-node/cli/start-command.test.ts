import { expect, test } from "vitest";
import { startAdvice, startCommand } from "./start-command.ts";

const member = (name: string, peer: string, client: string) => ({ name, peerUrls: [peer], clientUrls: [client] });

test("on another machine, the member listens at its advertised address", () => {
  const others = [member("a", "http://10.0.0.1:2380", "http://10.0.0.1:2379")];
  expect(startCommand("d", ["http://10.0.0.4:2380"], others)).toBe(
    "quorate serve --name d --data-dir d.data --listen-peer-urls http://10.0.0.4:2380 --initial-advertise-peer-urls http://10.0.0.4:2380 " +
      "--listen-client-urls http://10.0.0.4:2379 --initial-cluster-state existing --initial-cluster a=http://10.0.0.1:2380,d=http://10.0.0.4:2380",
  );
  expect(startAdvice(["http://10.0.0.4:2380"], others)).toEqual([expect.stringContaining("ALLOW_NONE_AUTHENTICATION=yes")]);
});

test("host names bind all interfaces, ports follow the other members, and values are shell-quoted", () => {
  const others = [member("a", "https://a.example:12380", "https://a.example:12379")];
  const command = startCommand("my 'own'", ["https://d.example:42380"], others);
  expect(command).toContain("--name 'my '\\''own'\\''' --data-dir my__own_.data --listen-peer-urls https://0.0.0.0:42380 ");
  expect(command).toContain("--listen-client-urls https://0.0.0.0:42379 --advertise-client-urls https://d.example:42379");
  expect(startAdvice(["https://d.example:42380"], others)).toEqual([
    expect.stringContaining("--peer-trusted-ca-file"),
    expect.stringContaining("--cert-file and --key-file"),
  ]);
});

test("members that advertise only loopback addresses are reported", () => {
  const others = [member("default", "http://localhost:2380", "http://127.0.0.1:2379")];
  expect(startCommand("b", ["http://10.0.0.4:2380"], others)).not.toContain("client");
  expect(startAdvice(["http://10.0.0.4:2380"], others)).toContainEqual(
    expect.stringContaining("quorate member update default --peer-urls"),
  );
  expect(startAdvice(["http://127.0.0.1:22380"], others)).toEqual([]);
});

test("the client port is valid for any port offset of the other members", () => {
  expect(startCommand("b", ["http://127.0.0.1:22380"], [member("a", "http://127.0.0.1:2380", "http://127.0.0.1:52379")])).toContain(
    "--listen-client-urls http://127.0.0.1:22379 ",
  );
});
