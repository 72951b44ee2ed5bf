/** The health of services on the overview. */
import { expect, test } from "vitest";
import { healthOf } from "../../console/parts/cluster/health.ts";

test("counts the instances of each service by status, and visits each only once", () => {
  let looks = 0;
  const one = (service: string, status: "passing" | "warning" | "critical") => ({
    get service() {
      looks++;
      return service;
    },
    status,
  });
  const many = Array.from({ length: 10_000 }, (_, n) => one(`s${n}`, "passing"));
  const health = healthOf([one("api", "critical"), ...many, one("api", "warning"), one("api", "passing")]);
  expect(health.get("api")).toEqual({ all: 3, critical: 1, warning: 1 });
  expect(health.size).toBe(10_001);
  expect(looks).toBe(10_003);
});
