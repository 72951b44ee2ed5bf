import { crc32 as crc } from "node:zlib";
import { type AddressInfo, type Socket, connect, createServer } from "node:net";
import { readFileSync } from "node:fs";
import { once } from "node:events";
import { afterEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { RecordingHost, transportContract } from "../../support/contracts/transport-port.ts";
import { FrameReader, encodeFrame } from "../../../adapters/tcp-transport/frame.ts";
import { HELLO_BYTES_MAX, PROTOCOL } from "../../../adapters/tcp-transport/handshake.ts";
import { Link } from "../../../adapters/tcp-transport/link.ts";
import { TcpTransport, type TcpTransportOptions } from "../../../adapters/tcp-transport/tcp-transport.ts";

function make(id: string, more: Partial<TcpTransportOptions> = {}) {
  const transport: TcpTransport = new TcpTransport({
    clusterId: () => "7",
    id: () => id,
    boot: () => 1,
    diskId: () => "9",
    urls: () => [`http://127.0.0.1:${transport.ports()[0]}`],
    addresses: [{ host: "127.0.0.1", port: 0, secure: false }],
    snapshotBytesPerSecond: 1e9,
    ...more,
  });
  return { transport, address: () => ({ id, urls: [`http://127.0.0.1:${transport.ports()[0]}`] }) };
}

transportContract("tcp", (id) => make(id));

describe("TcpTransport", () => {
  const running: TcpTransport[] = [];
  afterEach(async () => {
    await Promise.all(running.splice(0).map((transport) => transport.stop()));
  });

  async function start(id: string, more: Partial<TcpTransportOptions> = {}) {
    const refused: string[] = [];
    const remotes: string[] = [];
    const made = make(id, {
      onRefused: ({ remote, reason }) => {
        remotes.push(remote);
        refused.push(reason);
      },
      ...more,
    });
    const host = new RecordingHost();
    await made.transport.start(host);
    await made.transport.listen();
    running.push(made.transport);
    return { ...made, host, refused, remotes };
  }

  /** Sends raw bytes. Resolves with the response when the other side has closed the connection. */
  async function raw(port: number, bytes: Buffer): Promise<Buffer> {
    const socket = connect(port, "127.0.0.1");
    const parts: Buffer[] = [];
    socket.on("data", (part) => parts.push(part));
    socket.on("error", () => {});
    socket.write(bytes);
    await once(socket, "close");
    return Buffer.concat(parts);
  }

  /** TLS without a certificate: a handshake can begin, but not succeed. */
  const SECURE: Partial<TcpTransportOptions> = {
    addresses: [{ host: "127.0.0.1", port: 0, secure: true }],
    tls: { current: () => ({}), asClient: () => ({}), requiresCertificate: false, verifiesServer: true, refuse: () => null },
  };
  const hello = { hello: 1, purpose: "messages", clusterId: "7", from: "2", to: "1", boot: 1, protocol: PROTOCOL };

  test.each([
    ["text of another protocol", Buffer.from("GET / HTTP/1.1\r\nhost: x\r\n\r\n"), /invalid frame length: \d+ bytes/],
    ["a length beyond the limit", Buffer.from([255, 255, 255, 255, 0, 0, 0, 0, 1, 1]), /invalid frame length: 4294967295 bytes/],
    ["a first frame longer than any hello", lengthOnly(HELLO_BYTES_MAX + 1), /invalid frame length: 131073 bytes/],
    ["a wrong CRC", flipped(encodeFrame(hello), -1), /invalid frame CRC/],
    ["a frame that is no hello", encodeFrame({ m: 1 }), /invalid handshake/],
    ["another version", withVersion(encodeFrame(hello), 9), /unsupported frame version: 9/],
  ])("closes, counts and names: %s", async (_what, bytes, reason) => {
    const one = await start("1");
    await raw(one.transport.ports()[0]!, bytes);
    expect(one.refused).toHaveLength(1);
    expect(one.refused[0]).toMatch(reason);
    expect(Object.values(one.transport.refused())).toEqual([1]);
    expect(one.host.messages).toEqual([]);
  });

  test.each([
    ["another cluster", { ...hello, clusterId: "8" }, "the cluster ID does not match"],
    ["another member meant", { ...hello, to: "5" }, "the member ID does not match"],
  ])("refuses %s by name", async (_what, greeting, reason) => {
    const one = await start("1");
    await raw(one.transport.ports()[0]!, encodeFrame(greeting));
    expect(one.refused).toEqual([reason]);
  });

  const recorded = readFileSync(new URL("../../support/releases/peer-hello.json", import.meta.url), "utf8");
  test.each(Object.entries(JSON.parse(recorded) as Record<string, string>))("hears a peer of %s without a question", async (_, hex) => {
    const one = await start("1");
    const socket = connect(one.transport.ports()[0]!, "127.0.0.1").on("error", () => {});
    onTestFinished(() => void socket.destroy());
    socket.write(Buffer.concat([Buffer.from(hex, "hex"), encodeFrame({ m: "first" })]));
    await expect.poll(() => one.host.messages).toEqual([{ from: "2", message: "first" }]);
  });

  test("a peer that names no protocol is refused with the upgrade step, and is not told to stop", async () => {
    const one = await start("1");
    const frames = Buffer.concat([encodeFrame({ ...hello, protocol: undefined }), encodeFrame({ m: "early" })]);
    const answers = [...new FrameReader().push(await raw(one.transport.ports()[0]!, frames))];
    const refused = expect.stringContaining("member 2 runs a release before 0.11: upgrade all members to 0.11 first");
    expect([answers, one.refused, one.host.messages]).toEqual([[{ refused, kind: "stranger" }], [refused], []]);
  });

  test("sent and received bytes match, whichever side opened the connections", async () => {
    const one = await start("1");
    const two = await start("2");
    one.transport.setPeers([two.address()]);
    two.transport.setPeers([one.address()]);
    const [first, second] = [one, two].map(
      ({ transport }) =>
        () =>
          transport.stats()[0]!,
    );
    await expect.poll(() => first!().connected && second!().connected).toBe(true);
    one.transport.send("2", { text: "x".repeat(10_000) });
    await expect.poll(() => second!().receivedBytes).toBeGreaterThan(10_000);
    await expect.poll(() => [first!().receivedBytes - second!().sentBytes, second!().receivedBytes - first!().sentBytes]).toEqual([0, 0]);
  });

  test("a copy cannot replace a member that is still connected", async () => {
    const one = await start("1");
    const two = await start("2", { boot: () => 3, starts: () => [{ boot: 3, id: 5 }] });
    two.transport.setPeers([one.address()]);
    await expect.poll(() => two.transport.stats()[0]?.connected).toBe(true);
    const copy = encodeFrame({ ...hello, boot: 1_000_000, starts: [{ boot: 1_000_000, id: 6 }], amnesiac: true });
    await raw(one.transport.ports()[0]!, copy);
    expect(one.refused).toEqual([expect.stringContaining("another process is running as member 2")]);
    expect(two.transport.stats()[0]?.connected).toBe(true);
  });

  test("a peer that sends invalid messages is disconnected, counted and reported, whichever side opened the connection", async () => {
    const one = await start("1");
    const nonsense = "frame is not a valid consensus message";
    await raw(one.transport.ports()[0]!, Buffer.concat([encodeFrame(hello), encodeFrame({ m: "nonsense" }), encodeFrame({ m: "late" })]));
    expect(one.refused).toEqual([nonsense]);
    expect(one.transport.refused()).toEqual({ [nonsense]: 1 });
    expect(one.host.messages).toEqual([]);
    // As a response on a connection that this member opened.
    const two = await start("2");
    one.transport.setPeers([two.address()]);
    await expect.poll(() => one.transport.stats()[0]?.connected).toBe(true);
    two.transport.send("1", "nonsense");
    await expect.poll(() => one.transport.refused()).toEqual({ [nonsense]: 2 });
    expect(one.host.lost).toContain("2");
  });

  test("a peer that sends an invalid response is disconnected, and the outcome of the call is unknown", async () => {
    const one = await start("1");
    one.transport.setPeers([{ id: "2", urls: [] }]);
    const socket = connect(one.transport.ports()[0]!, "127.0.0.1");
    onTestFinished(() => void socket.destroy());
    socket.write(encodeFrame(hello));
    await once(socket, "data"); // the welcome
    const requested = one.transport.call("2", "anything", 60_000);
    await once(socket, "data");
    socket.write(encodeFrame({ re: 1, error: null }));
    await expect(requested).rejects.toMatchObject({ reason: "timeout" });
    expect(one.refused).toEqual(["frame is neither a message nor a call"]);
  });

  test("a peer that cannot be reached at its address is reached over its own connection, and does not count as stopped", async () => {
    const one = await start("1");
    const two = await start("2");
    one.transport.setPeers([{ id: "2", urls: ["http://127.0.0.1:1"] }]);
    await one.host.until(() => one.host.ended.length > 0); // it has not connected yet
    one.host.ended.length = 0;
    two.transport.setPeers([one.address()]);
    await expect.poll(() => two.transport.stats()[0]?.connected).toBe(true);
    const attempts = one.host.lost.length;
    one.transport.send("2", { to: "two" });
    two.transport.send("1", { to: "one" });
    await two.host.until(() => two.host.messages.length === 1);
    await one.host.until(() => one.host.messages.length === 1);
    expect(await one.transport.call("2", { n: 1 }, 5_000)).toEqual(await two.transport.call("1", { n: 1 }, 5_000));
    expect([one.host.ended, one.host.lost.length]).toEqual([[], attempts]);
    // When the peer stops, the connection closes, and pending calls on it fail immediately.
    two.host.answer = () => new Promise(() => {});
    const requested = one.transport.call("2", "never answered", 60_000);
    await two.transport.stop();
    await expect(requested).rejects.toMatchObject({ reason: "timeout" });
    await one.host.until(() => one.host.ended.includes("2"));
  });

  test("a member counts as stopped if all its addresses refuse connections", async () => {
    const one = await start("1");
    const two = await start("2");
    one.transport.setPeers([two.address()]);
    await expect.poll(() => one.transport.stats()[0]?.connected).toBe(true);
    await two.transport.stop();
    await one.host.until(() => one.host.ended.includes("2"));
    // It does not if it may still be running behind another address.
    const silent = createServer((socket) => socket.destroy());
    await new Promise<void>((resolve) => silent.listen(0, "127.0.0.1", resolve));
    const [refusing] = two.address().urls;
    const urls = [`http://127.0.0.1:${(silent.address() as AddressInfo).port}`, refusing!];
    const three = await start("3");
    three.transport.setPeers([{ id: "2", urls }]);
    await three.host.until(() => three.host.lost.length >= 2);
    expect(three.host.ended).toEqual([]);
    await new Promise((resolve) => silent.close(resolve));
  });

  test("the reconnect backoff ends when the peer connects or its connection closes", async () => {
    const one = await start("1", { reconnectMs: 3_600_000 });
    const gone = await start("2");
    const address = gone.address();
    await gone.transport.stop();
    one.transport.setPeers([address, { ...address, id: "3" }]);
    await one.host.until(() => one.host.ended.length === 2);

    // It has moved, so that only its own connection reaches it.
    const moved = await start("2");
    moved.transport.setPeers([one.address()]);
    await expect.poll(() => moved.transport.stats()[0]?.connected).toBe(true);
    await moved.transport.stop();
    await one.host.until(() => one.host.ended.length === 3);
    expect(one.host.ended[2]).toBe("2");

    const port = Number(new URL(address.urls[0]!).port);
    const back = await start("3", { addresses: [{ host: "127.0.0.1", port, secure: false }] });
    back.transport.setPeers([one.address()]);
    await expect.poll(() => one.transport.stats().find(({ peer }) => peer === "3")?.connected).toBe(true);
  });

  test("the log reports each change of a connection once, with the reason", async () => {
    const logged: (string | null)[] = [];
    const one = await start("1", { onPeer: (peer, problem) => logged.push(peer.id === "2" ? problem : "who?") });
    const two = await start("2");
    const address = two.address();
    await two.transport.stop();
    one.transport.setPeers([address]);
    await one.host.until(() => one.host.lost.length > 3);
    expect(logged).toEqual([expect.stringContaining("ECONNREFUSED")]);
    const again = await start("2", { addresses: [{ host: "127.0.0.1", port: Number(new URL(address.urls[0]!).port), secure: false }] });
    await expect.poll(() => logged.length).toBe(2);
    expect(logged[1]).toBeNull();
    await again.transport.stop();
    await expect.poll(() => logged.length).toBeGreaterThanOrEqual(3);
    expect(logged[2]).toMatch(/closed|ECONNRE/);
  });

  test("a failed TLS handshake is reported with the address, even if the connection is already closed", async () => {
    const one = await start("1", SECURE);
    await raw(one.transport.ports()[0]!, Buffer.from("no TLS"));
    const gone = connect(one.transport.ports()[0]!, "127.0.0.1");
    await once(gone, "connect");
    gone.destroy();
    await expect.poll(() => one.refused.length).toBe(2);
    expect(one.remotes).toEqual(["127.0.0.1", "127.0.0.1"]);
    expect(one.refused[0]).toMatch(/^TLS: /);
  });

  test("idle connections are evicted in favour of members", async () => {
    const one = await start("1", { connectionsMax: 4 });
    const two = await start("2");
    const idle: Socket[] = [];
    for (let n = 0; n < 6; n++) {
      const socket = connect(one.transport.ports()[0]!, "127.0.0.1");
      socket.on("error", () => {});
      await once(socket, "connect");
      idle.push(socket);
    }
    two.transport.setPeers([one.address()]);
    await expect.poll(() => two.transport.stats()[0]?.connected).toBe(true);
    await expect.poll(() => idle.map(({ destroyed }) => destroyed)).toEqual([true, true, true, false, false, false]);
    expect(one.transport.refused()).toEqual({ "too many connections": 3 });
    for (const socket of idle) socket.destroy();
    expect(two.transport.stats()[0]?.connected).toBe(true);
  });

  test("a peer that the host rejects receives the reason, in both directions", async () => {
    const one = await start("1");
    const two = await start("2");
    one.host.judge = (peer) => (peer.diskId === "9" ? { kind: "replaced", message: `disk ${peer.diskId} of ${peer.id}` } : null);
    two.transport.setPeers([one.address()]);
    await two.host.until(() => two.host.refusals.length > 0);
    expect(two.host.refusals[0]).toEqual({ by: "1", kind: "replaced", message: "disk 9 of 2" });
    expect(one.refused[0]).toBe("disk 9 of 2");
    one.transport.setPeers([two.address()]);
    await expect.poll(() => one.transport.stats()[0]?.problem).toMatch(/rejected by this member: disk 9 of 2/);
    expect(one.transport.stats()[0]?.connected).toBe(false);
  });

  test("a member responds to a peer that it does not know yet, and receives a snapshot from it, because its own log may be behind", async () => {
    const behind = await start("2");
    const ahead = await start("3");
    ahead.host.snapshots.set("s", [new Uint8Array([7])]);
    ahead.transport.setPeers([behind.address()]);
    await expect.poll(() => ahead.transport.stats()[0]?.connected).toBe(true);
    ahead.transport.send("2", "append");
    await behind.host.until(() => behind.host.messages.length > 0);
    behind.transport.send("3", "appendReply");
    await ahead.host.until(() => ahead.host.messages.length > 0);
    expect(ahead.host.messages).toEqual([{ from: "2", message: "appendReply" }]);
    const chunks: Uint8Array[] = [];
    for await (const chunk of behind.transport.fetchSnapshot("3", "s", 0)) chunks.push(chunk);
    expect(chunks.map((chunk) => [...chunk])).toEqual([[7]]);
    expect(behind.host.lost).toEqual([]);
    // Without a connection, it cannot respond.
    await ahead.transport.stop();
    await expect.poll(() => (behind.transport.send("3", "again"), behind.host.lost)).toContain("3");
  });

  test("a removed peer is disconnected, and learns the reason when it reconnects", async () => {
    const one = await start("1");
    const two = await start("2");
    one.transport.setPeers([two.address()]);
    two.transport.setPeers([one.address()]);
    await expect.poll(() => two.transport.stats()[0]?.connected).toBe(true);
    one.host.judge = () => ({ kind: "removed", message: "removed" });
    one.transport.setPeers([]);
    await two.host.until(() => two.host.refusals.length > 0);
    expect(two.host.refusals[0]?.kind).toBe("removed");
  });

  test("fetchMembers() returns the members to a caller outside the cluster", async () => {
    const one = await start("1");
    const stranger = make("0", { clusterId: () => "0" });
    expect(await stranger.transport.fetchMembers(`http://127.0.0.1:${one.transport.ports()[0]}`)).toEqual({
      clusterId: "7",
      members: [{ id: "1", name: "one" }],
      configIndex: 4,
    });
  });

  test("after a member list request, no further messages are accepted", async () => {
    const one = await start("1");
    const requested: unknown[] = [];
    one.host.answer = async (_from, request) => requested.push(request);
    const question = encodeFrame({ hello: 1, purpose: "greeting", clusterId: "0", from: "0", to: "0", boot: 0 });
    const orders = [encodeFrame({ q: 1, call: { membership: { op: "remove", id: "2" } } }), encodeFrame({ m: "append" })];
    const answers = new FrameReader().push(await raw(one.transport.ports()[0]!, Buffer.concat([question, ...orders])));
    expect(answers).toMatchObject([{ welcome: 1, clusterId: "7" }]);
    expect(requested).toEqual([]);
    expect(one.host.messages).toEqual([]);
  });

  test.each([
    ["http://127.0.0.1:80", ":80"],
    ["https://127.0.0.1:443", ":443"],
  ])("%s is dialled at its port", async (url, port) => {
    const stranger = make("0", { clusterId: () => "0" });
    const reported = await stranger.transport.fetchMembers(url).catch(String);
    if (String(reported).includes("ECONN")) expect(reported).toContain(`127.0.0.1${port}`); // unless another program listens there
  });

  test("rejections are counted by kind, so that peers cannot create any number of labels", async () => {
    const one = await start("1");
    for (const length of [0, 200_000, 4_000_000_000]) await raw(one.transport.ports()[0]!, lengthOnly(length));
    for (const version of [7, 9]) await raw(one.transport.ports()[0]!, withVersion(encodeFrame(hello), version));
    expect(one.transport.refused()).toEqual({ "invalid frame length": 3, "unsupported frame version": 2 });
  });

  test("stop() does not wait for a TLS handshake that is never completed", async () => {
    const one = await start("1", SECURE);
    const socket = connect(one.transport.ports()[0]!, "127.0.0.1");
    socket.on("error", () => {});
    await once(socket, "connect");
    const other = connect(one.transport.ports()[0]!, "127.0.0.1"); // once it is rejected, the first connection has been accepted
    other.on("error", () => {});
    other.end("no TLS");
    await expect.poll(() => one.refused.length).toBe(1);
    const closed = once(socket, "close");
    await one.transport.stop();
    await closed;
  });

  test("a snapshot transfer without further data is aborted", async () => {
    const one = await start("1", { snapshotStallMs: 30 });
    const two = await start("2");
    one.transport.setPeers([two.address()]);
    await expect.poll(() => one.transport.stats()[0]?.connected).toBe(true);
    let read = () => {};
    two.host.readSnapshot = async function* () {
      yield new Uint8Array(10);
      await new Promise<void>((resolve) => (read = resolve)); // a disk that hangs
    };
    const chunks = one.transport.fetchSnapshot("2", "s", 0)[Symbol.asyncIterator]();
    expect((await chunks.next()).value).toHaveLength(10);
    await expect(chunks.next()).rejects.toMatchObject({ reason: "snapshotFailed", message: "no snapshot data received for 30 ms" });
    read();
  });

  test("a snapshot that continues at an unexpected offset is rejected", async () => {
    const one = await start("1");
    const two = await start("2");
    one.transport.setPeers([two.address()]);
    await expect.poll(() => one.transport.stats()[0]?.connected).toBe(true);
    const send = Link.prototype.send;
    const fromStart = vi.spyOn(Link.prototype, "send").mockImplementation(function (this: Link, value: unknown) {
      return send.call(this, "chunk" in (value as object) ? { ...(value as object), at: 0 } : value);
    });
    onTestFinished(() => fromStart.mockRestore());
    two.host.readSnapshot = async function* () {
      yield new Uint8Array(10);
    };
    const chunks = one.transport.fetchSnapshot("2", "s", 10)[Symbol.asyncIterator]();
    await expect(chunks.next()).rejects.toMatchObject({ reason: "snapshotFailed", message: "unexpected offset in the snapshot stream" });
    expect((await one.transport.fetchSnapshot("2", "s", 0)[Symbol.asyncIterator]().next()).value).toHaveLength(10);
  });

  test("a snapshot transfer keeps to its rate limit and does not delay messages", async () => {
    const one = await start("1");
    const two = await start("2", { snapshotBytesPerSecond: 1_000_000 });
    one.transport.setPeers([two.address()]);
    two.transport.setPeers([one.address()]);
    two.host.snapshots.set(
      "s",
      Array.from({ length: 10 }, () => new Uint8Array(50_000)),
    );
    await expect.poll(() => two.transport.stats()[0]?.connected).toBe(true);
    await expect.poll(() => one.transport.stats()[0]?.connected).toBe(true);
    const order: string[] = [];
    const fetched = (async () => {
      for await (const _ of one.transport.fetchSnapshot("2", "s", 0)) order.push("chunk");
    })();
    await expect.poll(() => order.length).toBeGreaterThan(0);
    two.transport.send("1", "heartbeat");
    await one.host.until(() => one.host.messages.length === 1);
    expect(order.length).toBeLessThan(10);
    await fetched;
    expect(order.length).toBe(10);
  });
});

/** The header of a frame without the rest. */
function lengthOnly(length: number): Buffer {
  const head = Buffer.alloc(8);
  head.writeUInt32LE(length, 0);
  return head;
}

function flipped(frame: Buffer, at: number): Buffer {
  const copy = Buffer.from(frame);
  copy[at < 0 ? copy.length + at : at]! ^= 1;
  return copy;
}

function withVersion(frame: Buffer, version: number): Buffer {
  const copy = Buffer.from(frame);
  copy[8] = version;
  copy.writeUInt32LE(crc(copy.subarray(8)), 4);
  return copy;
}
