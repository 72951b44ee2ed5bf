import fc from "fast-check";
import { expect, test } from "vitest";
import { ascii } from "../../bytes/bytes.ts";
import { withoutVerify } from "../../invariant.ts";
import { StateMachine } from "../state-machine.ts";
import { type AuthState, authChunks, hashAuth } from "./auth-state.ts";

const name = fc.string({ unit: "binary", maxLength: 5 });
const permission = fc.record({ type: fc.constant("read" as const), key: fc.constant(ascii('"\\')), end: fc.constant(ascii("")) });

test("the chunks concatenate to the JSON of the state", () => {
  const state = fc.record(
    {
      enabled: fc.boolean(),
      revision: fc.nat(),
      users: fc.array(fc.record({ name, hash: fc.option(name), roles: fc.array(name) })),
      roles: fc.array(fc.record({ name, permissions: fc.array(permission) })),
      tokenKey: fc.record({ id: name, secret: fc.constant(ascii("s")) }),
    },
    { requiredKeys: ["enabled", "revision", "users", "roles"] },
  );
  fc.assert(
    fc.property(state, (one) => {
      expect([...authChunks(one)].join("")).toBe(JSON.stringify(one));
    }),
  );
});

test("thousands of users are hashed and written in slices, as they were when the state was frozen", async () => {
  const state = new StateMachine({ quotaBytes: 1e9 });
  const add = (user: string): void => withoutVerify(() => state.auth.apply({ op: "userAdd", name: user, hash: null }));
  for (let n = 0; n < 10_000; n++) add(`üser ${n}`);
  const [users, hash] = [state.auth.freeze() as AuthState, state.hash()];
  expect(Math.min([...hashAuth(users)].length, [...authChunks(users)].length)).toBeGreaterThan(4);
  const frozen = state.freeze({ clusterId: "1", index: 1, term: 1 });
  const copy = new StateMachine({ quotaBytes: 1e9 });
  let chunks = 0;
  await copy.restore(
    (async function* () {
      for (const chunk of frozen.chunks()) {
        add(`later ${chunks++}`);
        yield chunk;
      }
    })(),
  );
  expect([copy.hash(), copy.auth.freeze()]).toEqual([hash, users]);
  expect(chunks).toBeGreaterThan(12);
});
