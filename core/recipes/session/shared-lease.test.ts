import { expect, test } from "vitest";
import { errLeaseExists } from "../../errors.ts";
import type { Host, RecipeContext, Store } from "../client-port.ts";
import { withSharedLease } from "./shared-lease.ts";

const HOUR_MS = 3_600_000;
const SHARED = { family: 3, sliceMs: HOUR_MS, keepMs: 24 * HOUR_MS };

test("a lease that the first release has granted in the same slice does not stop others", async () => {
  // Its ID and lifetime, as that release calculates them.
  const first = { id: ((0x5153n << 48n) | (3n << 32n) | 7n).toString(), seconds: 25 * 3_600 };
  const granted = new Map([[first.id, first.seconds]]);
  const store = {
    grant: async (id: string, seconds: number) => {
      const known = granted.get(id) ?? seconds;
      if (known !== seconds) throw errLeaseExists({ id, ttlSeconds: known });
      granted.set(id, seconds);
    },
  } as unknown as Store;
  const contextOf = (): RecipeContext => ({
    store,
    host: {
      clockMs: () => 7 * HOUR_MS,
      monotonicMs: () => 0,
      randomBytes: () => Uint8Array.of(0),
      sleep: async () => {},
    } as unknown as Host,
  });
  const ids = await Promise.all([contextOf(), contextOf()].map((context) => withSharedLease(context, SHARED, async (lease) => lease)));
  expect(new Set(ids).size).toBe(1);
  expect(ids[0]).not.toBe(first.id);
  expect(granted.get(ids[0]!)).toBeGreaterThan(first.seconds);
});
