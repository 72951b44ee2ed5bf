import { expect, test } from "vitest";
import { ascii } from "../../bytes/bytes.ts";
import { deleteOp, keysUnder, putOp, txnOf } from "../../recipes/requests.ts";
import type { Operation } from "../command.ts";
import { StateMachine } from "../state-machine.ts";
import { PREFIXES_MAX, REVISION_KEYS_MAX } from "./prefix-versions.ts";

function newStore() {
  const store = new StateMachine({ quotaBytes: 1e9 });
  const write = (...operations: Operation[]) => store.apply({ kind: "txn", ...txnOf([], operations), time: 1 }, { index: 1, term: 1 });
  const versionOf = (...prefixes: string[]): number => store.prefixVersions.of(prefixes.map((prefix) => ascii(prefix)));
  return { store, write, versionOf };
}

const put = (key: string): Operation => putOp(ascii(key), ascii("v"));

test.each(["a/", "a/".repeat(100)])("a write raises the versions of all its prefixes, and no others, %#", (outer) => {
  const { write, versionOf } = newStore();
  const versions = () => [versionOf(outer), versionOf(`${outer}b/`), versionOf(outer, "other/"), versionOf("other/")];
  const before = versions();
  write(put("unrelated"), put(`${outer}b/c`));
  expect(versions().map((version, at) => Math.sign(version - before[at]!))).toEqual([1, 1, 1, 0]);
});

test.each([1, REVISION_KEYS_MAX, REVISION_KEYS_MAX + 1])("a deletion of %i keys raises the version", (count) => {
  const { write, versionOf } = newStore();
  write(...Array.from({ length: count }, (_, n) => put(`a/${n}`)));
  const before = versionOf("a/");
  write(deleteOp(keysUnder(ascii("a/"))));
  expect(versionOf("a/")).toBeGreaterThan(before);
});

test("beyond the limit, the oldest prefix counts as changed", () => {
  const { versionOf } = newStore();
  const before = versionOf("a/");
  for (let n = 0; n < PREFIXES_MAX; n++) versionOf(`${n}/`);
  expect(versionOf("a/")).toBeGreaterThan(before);
});

test("a restored store has new versions", () => {
  const { store } = newStore();
  const before = store.prefixVersions;
  store.raiseRevision(100);
  expect(store.prefixVersions).not.toBe(before);
});
