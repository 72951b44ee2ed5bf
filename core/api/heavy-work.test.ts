import { expect, test } from "vitest";
import { LocalMember } from "../../test/helpers/local-member.ts";
import { localV3 } from "../../test/helpers/local-v3.ts";
import { settle } from "../../test/helpers/stream-call.ts";
import { ascii } from "../bytes/bytes.ts";
import { putOp, txnOf } from "../recipes/requests.ts";
import { HEAVY_KEYS } from "../store/mvcc/txn-effort.ts";
import type { ApiRequest } from "./exchange.ts";
import { HeavyWork } from "./heavy-work.ts";

/** Timers that the test fires. */
function timers() {
  const waiting = new Set<() => void>();
  const every = (_ms: number, call: () => void) => (waiting.add(call), () => void waiting.delete(call));
  const fire = (): Promise<void> => (waiting.forEach((call) => call()), settle());
  return { every, fire, waiting };
}

test("work goes on after some has failed, and leaves no timer", async () => {
  const { every, fire, waiting } = timers();
  const heavy = new HeavyWork(every);
  const [first, second] = [heavy.run(() => JSON.parse("{") as unknown), heavy.run(() => 2)];
  await expect(first).rejects.toThrow(SyntaxError);
  await fire();
  expect(await second).toBe(2);
  await fire();
  expect(waiting.size).toBe(0);
});

const ALL = { key: btoa("k"), range_end: btoa("l"), target: "VERSION", result: "GREATER" };

test.each([
  ["/v3/kv/txn", { compare: [ALL] }, { compare: [{ ...ALL, range_end: btoa("k10") }] }],
  ["/v3/lease/timetolive", { ID: 7, keys: true }, { ID: 7 }],
])("requests for %s that look at many keys take turns, and others pass them", async (path, heavy, light) => {
  const member = new LocalMember();
  await member.propose({ kind: "leaseGrant", id: "7", ttlSeconds: 60 });
  await member.propose({
    kind: "txn",
    ...txnOf(
      [],
      Array.from({ length: HEAVY_KEYS + 1 }, (_, n) => putOp(ascii(`k${n}`), ascii(""), "7")),
    ),
  });
  const { every, fire } = timers();
  const handle = localV3(member, { every }).handler(path);
  const answered: string[] = [];
  for (const [name, message] of Object.entries({ first: heavy, second: heavy, light })) {
    const request = { method: "POST", path, query: "", body: JSON.stringify(message), header: () => undefined } as unknown as ApiRequest;
    void Promise.resolve(handle(request)).then(({ status }) => answered.push(`${name} ${status}`));
  }
  await settle();
  expect(answered.toSorted()).toEqual(["first 200", "light 200"]);
  await fire();
  expect(answered.at(-1)).toBe("second 200");
});
