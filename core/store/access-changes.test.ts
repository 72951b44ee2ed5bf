import { describe, expect, test } from "vitest";
import { ascii } from "../bytes/bytes.ts";
import { putOp, txnOf } from "../recipes/requests.ts";
import { mayChangeAccess } from "./access-changes.ts";
import { encodeCommand } from "./command-codec.ts";
import type { Command, StoreCommand } from "./command.ts";
import { REVOCATION_LIST } from "./revocation-list.ts";

const ATTRIBUTES = { time: 1, author: ascii("ann"), auth: { user: "root", revision: 3 }, session: { client: "c", sequence: 1 } };
const put = (...keys: string[]): StoreCommand => ({
  kind: "txn",
  ...txnOf(
    [],
    keys.map((key) => putOp(ascii(key), ascii("v"))),
  ),
});

describe.each<[string, (command: StoreCommand) => Command]>([
  ["without attributes", (command) => ({ ...command, time: 1 })],
  ["with all attributes", (command) => ({ ...command, ...ATTRIBUTES })],
  ["in a namespace", (command) => ({ kind: "namespace", name: "shop", command, time: 1 })],
  ["in a recreated namespace", (command) => ({ kind: "namespace", name: "shop", generation: 2, command, ...ATTRIBUTES })],
])("%s", (_, wrap) => {
  const check = (command: StoreCommand): boolean => mayChangeAccess(encodeCommand(wrap(command)));

  test("a change of users counts, but signing in does not", () => {
    expect(check({ kind: "auth", change: { op: "userDelete", name: "ann" } })).toBe(true);
    expect(check({ kind: "auth", change: { op: "token", name: "ann", token: "t", hash: "h" } })).toBe(false);
  });

  test("a revocation is found at any offset, and similar keys do not count", () => {
    for (let length = 1; length < REVOCATION_LIST.key.length; length++) {
      const similar = REVOCATION_LIST.key.slice(-length);
      expect(check(put(similar, `${REVOCATION_LIST.key}id`))).toBe(true);
      expect(check(put(similar))).toBe(false);
    }
  });
});
