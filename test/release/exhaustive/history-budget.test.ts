/** The history budget needs about 100 MiB of writes in each test. */
import { beforeEach, describe, expect, test } from "vitest";
import { ascii } from "../../../core/bytes/bytes.ts";
import { historyBytes } from "../../../core/replica/space/history-budget.ts";
import { DEFAULT, Host, keyOf } from "../../support/members/small-member.ts";

let host: Host;
beforeEach(() => void (host = new Host()));

describe("the history budget", () => {
  const MIB = 2 ** 20;
  const historyAfter = async (minutes: number): Promise<number> => {
    host.now += minutes * 60_000;
    await host.run(500);
    return Math.round(historyBytes(host.replica.defaultKeyspace.store) / MIB);
  };

  test.each([
    ["a new cluster keeps the minimum", "ifNewCluster", true, 1, 63],
    ["more live data keeps more", "ifNewCluster", true, 35, 70],
    ["an earlier cluster keeps everything", "ifNewCluster", false, 1, 80],
    ["an earlier cluster can opt in", "always", false, 1, 63],
  ] as const)("after an hour, %s", async (_, budget, isNew, liveMib, keptMib) => {
    if (isNew) host.attributes = { name: "one", clientUrls: [], peerUrls: ["http://one"] };
    await host.start({ ...DEFAULT, budget }, "raft");
    host.replica.quotaBytes = 1_000 * MIB;
    await host.run(3_000);
    await historyAfter(120);
    const value = ascii("x".repeat(MIB));
    for (let n = 0; n < liveMib + 80; n++) await host.put(keyOf(n % liveMib), value);
    expect(await historyAfter(59)).toBe(80);
    expect(await historyAfter(2)).toBe(keptMib);
  });
});
