import { describe, expect, test } from "vitest";
import type { Bytes } from "../../bytes/bytes.ts";
import { appendOp, createdAt, deleteOp, modifiedAt, oneKey, putOp, rangeOp, txnOf } from "../../recipes/requests.ts";
import { MemoryVersionStore } from "./memory-version-store.ts";
import { isSpaceFreeing } from "./space-freeing.ts";

const b = (text: string) => text as Bytes;
const LARGE = b("x".repeat(100_000));
const SMALL = b("x");

/** A store with the given keys, at revision 2. */
function storeWith(values: Readonly<Record<string, Bytes>>): MemoryVersionStore {
  const store = new MemoryVersionStore();
  for (const [key, value] of Object.entries(values)) store.put(b(key), value, "0");
  store.commit(null, 0);
  return store;
}

const remove = (key: string) => deleteOp(oneKey(b(key)));

describe("isSpaceFreeing()", () => {
  test("moving a large value counts as freeing space, even with a small extra write", () => {
    const store = storeWith({ waiting: LARGE });
    const moved = b(`{"consumer":"${"c".repeat(256)}"}\n${LARGE}`);
    expect(isSpaceFreeing(txnOf([], [remove("waiting"), putOp(b("taken"), moved), putOp(b("group"), SMALL)]), store)).toBe(true);
    expect(isSpaceFreeing(txnOf([], [remove("waiting"), appendOp(b("q/"), b(""), LARGE)]), store)).toBe(true);
    expect(isSpaceFreeing(txnOf([], [remove("waiting"), putOp(b("taken"), b(LARGE + LARGE))]), store)).toBe(false);
  });

  test("a put does not free space, alone or with an empty or smaller deletion", () => {
    const store = storeWith({ small: SMALL });
    expect(isSpaceFreeing(txnOf([], [putOp(b("new"), SMALL)]), store)).toBe(false);
    expect(isSpaceFreeing(txnOf([], [putOp(b("small"), SMALL)]), store)).toBe(false);
    expect(isSpaceFreeing(txnOf([], [putOp(b("new"), SMALL), remove("missing")]), store)).toBe(false);
    expect(isSpaceFreeing(txnOf([], [putOp(b("new"), LARGE), remove("small")]), store)).toBe(false);
    expect(isSpaceFreeing(txnOf([], [remove("small")], [putOp(b("new"), SMALL)]), store)).toBe(false);
    expect(isSpaceFreeing(txnOf([], [remove("small"), { op: "txn", ...txnOf([], [putOp(b("new"), SMALL)]) }]), store)).toBe(false);
  });

  test("a move that another client has already made is admitted, so that its comparisons can fail", () => {
    const store = storeWith({ taken: LARGE });
    const take = txnOf([modifiedAt(b("waiting"), 2)], [remove("waiting"), putOp(b("taken"), LARGE)], [rangeOp(oneKey(b("waiting")))]);
    expect(isSpaceFreeing(take, store)).toBe(true);
  });

  test("recipes may update their small values, but not create them", () => {
    const store = storeWith({ "/quorate/queues/q/condition": SMALL, mine: SMALL });
    const marker = b("/quorate/queues/q/condition");
    expect(isSpaceFreeing(txnOf([modifiedAt(marker, 2)], [putOp(marker, b("xyz"))]), store)).toBe(true);
    expect(isSpaceFreeing(txnOf([modifiedAt(marker, 2)], [putOp(marker, LARGE)]), store)).toBe(false);
    expect(isSpaceFreeing(txnOf([modifiedAt(b("mine"), 2)], [putOp(b("mine"), b("xyz"))]), store)).toBe(false);
    const other = b("/quorate/queues/q/other");
    expect(isSpaceFreeing(txnOf([createdAt(other, 0)], [putOp(other, SMALL)]), store)).toBe(false);
  });

  test("a deleted range counts with all its keys", () => {
    const store = storeWith({ "a/1": LARGE, "a/2": LARGE });
    const all = deleteOp({ key: b("a/"), end: b("a0") });
    expect(isSpaceFreeing(txnOf([], [all, putOp(b("b"), b(LARGE + LARGE))]), store)).toBe(true);
    expect(isSpaceFreeing(txnOf([], [all, putOp(b("b"), b(LARGE + LARGE + LARGE))]), store)).toBe(false);
  });
});
