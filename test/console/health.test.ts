/** The state of services, as the overview and the page of services show it. */
import { expect, test } from "vitest";
import { healthOf, sharesOf } from "../../console/parts/recipes/service-health.ts";
import type { ServiceStatus } from "../../core/recipes/registry/services.ts";

const instance = (service: string, status: ServiceStatus, weight = 1) => ({ service, status, weight });

test("counts the instances of each service by status, and visits each only once", () => {
  let looks = 0;
  const one = (service: string, status: ServiceStatus) => ({
    get service() {
      looks++;
      return service;
    },
    status,
    weight: 1,
  });
  const many = Array.from({ length: 10_000 }, (_, n) => one(`s${n}`, "passing"));
  const health = healthOf([one("web", "critical"), ...many, one("web", "warning"), one("web", "passing")]);
  expect(health[0]).toMatchObject({ name: "web", counts: { passing: 1, critical: 1, warning: 1 } });
  expect(health).toHaveLength(10_001);
  expect(looks).toBe(10_003);
});

test("unhealthy services come first, also those that have no instance left", () => {
  const expired = { instances: [{ id: "a", address: "a", incarnation: 1, expiredAt: 1 }], omitted: 2 };
  const health = healthOf(
    [instance("a", "passing"), instance("b", "warning"), instance("c", "passing", 0), instance("d", "critical")],
    [
      { ...expired, service: "a", down: false },
      { ...expired, service: "e", down: true },
    ],
  );
  expect(health.map(({ name, state, counts }) => `${name} ${state} ${counts.expired}`)).toEqual([
    "d down 0",
    "e down 3",
    "c out of traffic 0",
    "b degraded 0",
    "a healthy 3",
  ]);
});

test("traffic goes to passing instances by weight, and to those with a warning only if none is passing", () => {
  const all = [instance("a", "passing", 3), instance("a", "passing"), instance("a", "warning"), instance("a", "draining")];
  expect(all.map((one) => sharesOf(all).get(one))).toEqual([0.75, 0.25, undefined, undefined]);
  expect([...sharesOf(all.slice(2))]).toEqual([[all[2], 1]]);
});
