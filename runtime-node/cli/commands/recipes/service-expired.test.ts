/** What `quorate service list` says about services that cannot take requests. */
import { expect, test } from "vitest";
import { REMEMBERED_MS } from "../../../../core/recipes/registry/expired-service.ts";
import { problemLines } from "./service-expired.ts";

const time = 2 * REMEMBERED_MS;
const record = (service: string, more: object = {}) => ({
  service,
  down: true,
  omitted: 0,
  instances: [{ id: "a", address: "a", incarnation: 1, expiredAt: time, ...more }],
});
const services = [record("preview"), record("old", { expiredAt: 0 }), record("drained", { expected: true })];
const records = { services, outages: [], unusable: [], required: [], retired: [], time };

test("outages come first, also one without a record, and expiries that are old or were expected are left out", () => {
  const outages = [{ service: "orders", cause: "removed", since: 0 }] as const;
  expect(problemLines(new Map(), { ...records, outages })).toEqual([
    "orders is down, because no instance is registered. Callers ask for it, and it has had no usable instance since 1970-01-01T00:00:00.000Z",
    "preview is unusable, because its instances have expired: a at 1970-01-01T02:00:00.000Z",
  ]);
});

test("with its name, an expiry that is no problem is mentioned", () => {
  expect(problemLines(new Map(), records, "old")).toEqual(["old has instances that have expired: a at 1970-01-01T00:00:00.000Z"]);
});
