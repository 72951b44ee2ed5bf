import { expect, test } from "vitest";
import { type Bytes, EMPTY, ascii } from "../../bytes/bytes.ts";
import { withoutVerify } from "../../invariant.ts";
import { MemoryLeaseTable } from "../lease/lease-table.ts";
import { MemoryVersionStore } from "../mvcc/memory-version-store.ts";
import type { V2Node } from "./v2-command.ts";
import { FREE_LEVELS, LongListing, type V2Listing, listNodes } from "./v2-listing.ts";
import { findNode } from "./v2-nodes.ts";

const FILES = 4_000;
/** A few more than the keys of a slice, because each scan begins with a search. */
const SCAN_MAX = 1_500;

/** All nodes below a directory, depth first, with their values. */
function contentOf(listing: V2Listing, directory: V2Node): string[] {
  return (listing.children(directory) ?? []).flatMap((node) => {
    const { path, value, expiresAt } = listing.withValue(node);
    return [`${path}=${value} ${expiresAt}`, ...contentOf(listing, node)];
  });
}

test("a long listing is read in slices, and shows one revision whatever is written, expires and is compacted meanwhile", () => {
  const [store, leases] = [new MemoryVersionStore(), new MemoryLeaseTable()];
  const source = { store, leases };
  const put = (key: string, value: string, lease = "0") => void store.put(ascii(key), ascii(value), lease);
  const expected: string[] = [];
  const directory = (path: string): void => void expected.push(`${path}=null null`);
  leases.grant("7", 5, { path: "/d/a/ttl" as Bytes, expiresAt: 77 });
  put("/d/a-b/x", "1");
  put("/d/a/ttl", "2", "7");
  put("/d/_hidden/x", "3");
  directory("/d/a");
  expected.push("/d/a/ttl=2 77");
  directory("/d/a-b");
  expected.push("/d/a-b/x=1 null");
  for (const name of ["few", "many"]) {
    directory(`/d/${name}`);
    for (let at = 0; at < (name === "few" ? 10 : FILES); at++) {
      put(`/d/${name}/${10_000 + at}`, `v${at}`);
      expected.push(`/d/${name}/${10_000 + at}=v${at} null`);
    }
  }
  store.commit(null, 1);

  const top = findNode(source, ascii("/d"))!;
  const listing = listNodes(source, top, true);
  if (!(listing instanceof LongListing)) throw new Error("the listing was read at once");
  let [steps, before] = [0, store.visited];
  withoutVerify(() => {
    for (const _ of listing.prepare()) {
      expect(store.visited - before).toBeLessThan(SCAN_MAX);
      if (steps++ === 0) {
        store.deleteRange({ key: ascii("/"), end: ascii("0") });
        leases.detachAll("7");
        leases.remove("7");
      }
      put("/d/many/99999", String(steps));
      store.commit(null, 2);
      store.compact(store.revision);
      while (!store.compactStep(1_000));
      before = store.visited;
    }
  });
  expect(steps).toBeGreaterThanOrEqual(4);
  expect(contentOf(listing, top)).toEqual(expected);
  listing.release();
});

test("deleted nodes are skipped in slices too", () => {
  const [store, leases] = [new MemoryVersionStore(), new MemoryLeaseTable()];
  const write = (name: string, count: number): void => {
    for (let at = 0; at < count; at++) store.put(ascii(`/d/${name}${10_000 + at}`), EMPTY, "0");
    store.commit(null, 1);
  };
  write("b", 20_000);
  store.deleteRange({ key: ascii("/d/b"), end: ascii("/d/c") });
  write("a", FILES);
  write("c", 1);
  const top = findNode({ store, leases }, ascii("/d"))!;
  const listing = listNodes({ store, leases }, top, false) as LongListing;
  const steps = listing.prepare();
  for (let isDone = false; !isDone;) {
    const before = store.visited;
    isDone = steps.next().done === true;
    expect(store.visited - before).toBeLessThan(6_500);
    write("z", 1);
  }
  expect(listing.children(top)?.length).toBe(FILES + 1);
  listing.release();
});

test("large values are not kept in memory", () => {
  const [store, leases] = [new MemoryVersionStore(), new MemoryLeaseTable()];
  for (let at = 0; at < 20; at++) store.put(ascii(`/d/${10 + at}`), ascii("x".repeat(100_000)), "0");
  store.commit(null, 1);
  const top = findNode({ store, leases }, ascii("/d"))!;
  const listing = listNodes({ store, leases }, top, false) as LongListing;
  for (const _ of listing.prepare());
  const children = listing.children(top)!;
  expect(children.length).toBe(20);
  expect(children.every(({ value }) => value === EMPTY)).toBe(true);
  expect(listing.withValue(children[7]!).value?.length).toBe(100_000);
});

/** Creates a store with keys in separate directories, and a function that prepares their recursive listing. */
function listingOf(keys: number, path: string) {
  const source = { store: new MemoryVersionStore(), leases: new MemoryLeaseTable() };
  for (let at = 0; at < keys; at++) source.store.put(ascii(`/d/${at}${path}`), EMPTY, "0");
  source.store.commit(null, 1);
  const listing = listNodes(source, findNode(source, ascii("/d"))!, true) as LongListing;
  return { store: source.store, prepare: () => withoutVerify(() => [...listing.prepare()]) };
}

test("a listing of very deep keys is refused after a small part of its directories", () => {
  const { store, prepare } = listingOf(20, "/abcdefg".repeat(2_000));
  expect(prepare).toThrow(expect.objectContaining({ reason: "replyTooLarge" }));
  expect(store.visited).toBeLessThan(20 * 2_000);
});

test("directories down to FREE_LEVELS have no limit, and some keys may be much deeper", () => {
  expect(listingOf(200, `/${"n".repeat(15_000)}${"/a".repeat(FREE_LEVELS - 1)}`).prepare).not.toThrow();
  expect(listingOf(2, "/abcdefg".repeat(2_000)).prepare).not.toThrow();
});
