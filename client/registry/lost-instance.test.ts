/** The transitions of a lost instance. service-fallback.test.ts has their effect on calls. */
import { expect, test } from "vitest";
import { errLeaseNotFound, errNoLeader, errPermissionDenied } from "../../core/errors.ts";
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import { ALL_EXPIRED, type Entry, LEFT } from "../../core/recipes/registry/registry.ts";
import { instanceOf, servicePrefix } from "../../core/recipes/registry/services.ts";
import { LostInstance, readHistory } from "./lost-instance.ts";

const ENTRY: Entry = { id: "a", value: { address: "a", owner: "hash" }, lease: "7", incarnation: 1, revision: 1 };
const withValue = (fields: object): Entry => ({ ...ENTRY, value: { ...ENTRY.value, ...fields } });
const newLost = (): LostInstance => new LostInstance(instanceOf(ENTRY)!, 1, { listedMs: 0, missedMs: 0 });

/** @param error the store's response; undefined if the lease continues */
function checkLease(lost: LostInstance, error?: Error): Promise<void> {
  const remaining = (): Promise<void> => (error ? Promise.reject(error) : Promise.resolve());
  return lost.checkLease({ store: { remaining } } as unknown as RecipeContext, new AbortController().signal);
}

const STEPS = {
  put: (lost) => lost.changed("put", ENTRY),
  delete: (lost) => lost.changed("delete", ENTRY),
  "lease ended": (lost) => checkLease(lost, errLeaseNotFound()),
  "lease continues": (lost) => checkLease(lost),
  "lease unreadable": (lost) => checkLease(lost, errPermissionDenied()),
  removal: (lost) => lost.exclude(),
} satisfies Record<string, (lost: LostInstance) => unknown>;

test.each<[(keyof typeof STEPS)[], boolean]>([
  [[], false],
  [["delete"], false],
  [["delete", "lease ended"], true],
  [["delete", "lease continues", "lease ended"], false],
  [["delete", "lease unreadable", "lease ended"], false],
  [["delete", "put", "lease ended"], false],
  [["delete", "removal", "lease ended"], false],
  [["delete", "lease ended", "put"], false],
  [["delete", "lease ended", "delete"], false],
  [["delete", "lease ended", "removal"], false],
  [["delete", "lease ended", "put", "delete", "lease ended"], true],
  [["removal", "put", "delete", "lease ended"], false],
])("an instance that is missing from the list after %j is confirmed: %s", async (steps, isConfirmed) => {
  const lost = newLost();
  for (const step of steps) await STEPS[step](lost);
  expect(lost.isConfirmed).toBe(isConfirmed);
});

test.each<[string, Entry | undefined]>([
  ["cannot be read", undefined],
  ["is no instance", withValue({ address: undefined })],
  ["has another address", withValue({ address: "b" })],
  ["has no owner", withValue({ owner: undefined })],
  ["has no lease", { ...ENTRY, lease: "0" }],
])("an instance is given up if its deleted value %s", async (_, entry) => {
  const lost = newLost();
  lost.changed("delete", entry);
  await checkLease(lost, errLeaseNotFound());
  expect([lost.isExplained, lost.isConfirmed]).toEqual([true, false]);
});

test("a listed instance is confirmed once its history has reached the list", () => {
  const lost = Object.assign(newLost(), { listedRevision: 5 });
  expect([lost.isExplained, lost.isConfirmed]).toEqual([false, false]);
  lost.changed("put", { ...ENTRY, revision: 5 });
  expect([lost.isExplained, lost.isConfirmed]).toEqual([true, true]);
});

test("an excluded instance needs no more history", () => {
  const lost = Object.assign(newLost(), { listedRevision: 5 });
  lost.exclude();
  expect([lost.isExplained, lost.isConfirmed]).toEqual([true, false]);
});

test.each([
  ["no answer within 2s", "passing"],
  ["status 500", "critical"],
])("after a health check with the result %j, the instance is %s", (output, status) => {
  const lost = newLost();
  lost.changed("put", withValue({ checked: { status: "critical", output } }));
  expect(lost.instance.status).toBe(status);
});

test("a lease that cannot be checked now is checked again", async () => {
  const lost = newLost();
  lost.changed("delete", ENTRY);
  await expect(checkLease(lost, errNoLeader())).rejects.toMatchObject({ reason: "noLeader" });
  expect(lost.isConfirmed).toBe(false);
  await checkLease(lost, errLeaseNotFound());
  expect(lost.isConfirmed).toBe(true);
});

test.each<[(keyof typeof STEPS)[], boolean]>([
  [[], true],
  [["delete"], false],
  [["delete", "lease ended"], false],
])("when all expired instances are removed, one with the history %j may still be confirmed: %s", async (steps, isConfirmed) => {
  const lost = newLost();
  for (const step of steps) await STEPS[step](lost);
  const prefix = servicePrefix("api");
  const marker = { type: "put", kv: { key: prefix + LEFT, value: ALL_EXPIRED, modRevision: 2 } };
  const context = { store: { watch: () => [{ revision: 2, events: [marker] }] } } as unknown as RecipeContext;
  await readHistory(context, [lost], { prefix, revision: 2, signal: new AbortController().signal });
  lost.changed("delete", ENTRY);
  await checkLease(lost, errLeaseNotFound());
  expect(lost.isConfirmed).toBe(isConfirmed);
});
