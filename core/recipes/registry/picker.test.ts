import { expect, test } from "vitest";
import { randomBytes } from "../../../testing/memory-member.ts";
import { Xoshiro128 } from "../../raft/prng.ts";
import type { Host } from "../client-port.ts";
import { FAILURES_TO_EJECT } from "./ejection.ts";
import { Picker } from "./picker.ts";

test.each([{ strategy: "p2c" }, { strategy: "weighted" }, { strategy: "zone", zone: "near" }] as const)(
  "$strategy goes through a pool's nodes only when an ejection begins or ends",
  (options) => {
    const prng = new Xoshiro128(1, "picker");
    let nowMs = 0;
    const picker = new Picker({ monotonicMs: () => nowMs, randomBytes: (count) => randomBytes(prng, count) } as Host, options);
    let passes = 0;
    const nodes = ["a", "b", "c"].map((id) => ({ id, capacity: 1, inflight: 0, weight: 1, zone: "near" }));
    const counted = new Proxy(nodes, {
      get(target, name): unknown {
        if (name === "0") passes++;
        return Reflect.get(target, name);
      },
    });
    const picked = (): string => [...new Set(Array.from({ length: 50 }, () => picker.pick(counted)!.id))].toSorted().join("");
    picker.observe(counted);
    passes = 0;
    expect([picked(), passes]).toEqual(["abc", 1]);
    for (let n = 0; n < FAILURES_TO_EJECT; n++) picker.ended("a", false, picker.began("a"));
    expect([picked(), passes]).toEqual(["bc", 2]);
    nowMs += 60_000;
    expect([picked(), passes]).toEqual(["abc", 3]);
  },
);
