import { describe, expect, test } from "vitest";
import { peerLog } from "./peer-log.ts";

function setup() {
  const logged: unknown[] = [];
  let now = 0;
  const log = peerLog(
    (level, message, details) => logged.push([level, message, details]),
    () => now,
  );
  return { logged, log, pass: (ms: number) => (now += ms) };
}

describe("peerLog()", () => {
  test("logs refused connections once per second and address, and counts the others", () => {
    const { logged, log, pass } = setup();
    for (let n = 0; n < 50; n++) log.onRefused({ remote: "10.0.0.1", member: String(n), reason: "another cluster" });
    log.onRefused({ remote: "10.0.0.2", reason: "no hello" });
    pass(1000);
    log.onRefused({ remote: "10.0.0.1", member: "7", reason: "no hello" });
    log.onRefused({ remote: "10.0.0.1", member: "8", reason: "no hello" });
    const text = "refused a connection from another member";
    expect(logged).toEqual([
      ["warn", text, { remote: "10.0.0.1", member: "0", reason: "another cluster" }],
      ["warn", text, { remote: "10.0.0.2", reason: "no hello" }],
      ["warn", text, { remote: "10.0.0.1", member: "7", reason: "no hello", leftOut: 49 }],
    ]);
  });

  test("remembers a limited number of addresses", () => {
    const { logged, log } = setup();
    for (let n = 0; n < 1001; n++) log.onRefused({ remote: `address ${n}`, reason: "no hello" });
    log.onRefused({ remote: "address 1", reason: "no hello" }); // still known
    expect(logged).toHaveLength(1001);
    log.onRefused({ remote: "address 0", reason: "no hello" });
    expect(logged).toHaveLength(1002);
  });

  test("names the setting if a peer is not trusted, without Node's advice", () => {
    const { logged, log } = setup();
    const advice = "unable to verify the first certificate; if the root CA is installed locally, try running Node.js with --use-system-ca";
    for (const problem of [advice, "self-signed certificate in certificate chain"]) log.onPeer({ id: "5", urls: [] }, problem);
    const message = "no connection to member 5: its certificate is not from an authority in --peer-trusted-ca-file of this member";
    expect(logged).toEqual([0, 1].map(() => ["warn", message, { urls: [] }]));
  });

  test("logs connections to a peer, and why they fail", () => {
    const { logged, log } = setup();
    const peer = { id: "5", urls: ["https://b:2380"] };
    log.onPeer(peer, "certificate has expired");
    log.onPeer(peer, null);
    expect(logged).toEqual([
      ["warn", "no connection to member 5: certificate has expired", { urls: ["https://b:2380"] }],
      ["info", "connected to member 5", { urls: ["https://b:2380"] }],
    ]);
  });
});
