import { expect, test } from "vitest";
import { leaseDeadlinesContract } from "../../../test/support/contracts/lease-deadlines-port.ts";
import { Random } from "../../../test/support/random/random.ts";
import { LeaseClock } from "./lease-clock.ts";

leaseDeadlinesContract("LeaseClock", () => new LeaseClock());

test("leases expire in the order of their last deadlines, whatever was set and deleted before", () => {
  const random = new Random(1);
  const [clock, model] = [new LeaseClock(), new Map<string, number>()];
  for (let step = 0; step < 20_000; step++) {
    const id = random.chance(20) ? clock.takeExpired(Infinity) : undefined;
    if (id !== undefined) {
      expect(model.get(id)).toBe(Math.min(...model.values()));
      model.delete(id);
    }
    const [other, deadline] = [String(random.int(200)), random.int(1_000)];
    if (random.chance(30)) {
      clock.delete(other);
      model.delete(other);
    } else {
      clock.set(other, deadline);
      model.set(other, deadline);
    }
  }
  expect(new Map(clock.unstored())).toEqual(model);
});

test("a revoked lease leaves nothing behind", () => {
  const clock = new LeaseClock();
  clock.set("1", 1e12);
  clock.delete("1");
  expect(clock.earliest()).toBeUndefined();
});
