import { describe, expect, test, vi } from "vitest";
import { type Bytes, EMPTY, ZERO, ascii } from "../bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../bytes/utf8.ts";
import { keysUnder, oneKey, putOp, readOf, txnOf } from "../recipes/requests.ts";
import { kindPrefix } from "../recipes/names.ts";
import { servicePrefix, servicesIn } from "../recipes/registry/services.ts";
import { unsliced } from "../flow/steps.ts";
import { StateMachine } from "../store/state-machine.ts";
import type { RangeRequest } from "../store/command.ts";
import { LongRange, syncReadBudget } from "../store/mvcc/long-range.ts";
import type { StoreView } from "../store/store-view.ts";
import { hashedLabel, ownerOf } from "./dns-names.ts";
import { withDnsRecords } from "./dns.ts";
import { serviceTargets } from "./prometheus.ts";

function storeWith(values: Readonly<Record<string, unknown>>, preferredZone?: string) {
  const machine = new StateMachine({ quotaBytes: 1_000_000 });
  for (const [at, [key, value]] of Object.entries(values).entries()) {
    const put = {
      key: key as Bytes,
      value: utf8Encode(JSON.stringify(value)),
      lease: "0",
      prevKv: false,
      ignoreValue: false,
      ignoreLease: false,
    };
    machine.apply({ kind: "put", ...put, time: 1_000 }, { index: at + 1, term: 1 });
  }
  const store = withDnsRecords(machine, { domain: "svc.Example", preferredZone });
  const read = (request: Partial<RangeRequest> & { key: Bytes; end: Bytes }) => store.range(readOf(request, request));
  const names = (request: Parameters<typeof read>[0]): string[] =>
    read(request)
      .kvs.map(({ key }) => key.slice("/skydns/example/svc/".length))
      .filter((name) => !name.endsWith(":text"));
  return { store, machine, read, names };
}

const at = (service: string, id: string): string => servicePrefix(service) + encodeURIComponent(id);
const under = (path: string) => keysUnder(ascii(`/skydns/example/svc/${path}`));

test("an instance is a record below its service", () => {
  const { read } = storeWith({ [at("web", "i1")]: { address: "10.0.0.7", port: 80, weight: 2, zone: "eu-1", version: "1" } });
  const { kvs, count } = read(under("web/"));
  expect(count).toBe(2);
  expect(kvs[0]!.key).toBe("/skydns/example/svc/web/i1");
  expect(JSON.parse(utf8Decode(kvs[0]!.value))).toEqual({
    host: "10.0.0.7",
    port: 80,
    priority: 10,
    weight: 2,
    ttl: 1,
  });
  expect(JSON.parse(utf8Decode(kvs[1]!.value))).toEqual({ text: "id=i1 version=1 zone=eu-1", ttl: 1 });
  expect(read(oneKey(ascii("/skydns/example/svc/web/i1"))).kvs).toEqual([kvs[0]]);
  expect(read(oneKey(ascii("/skydns/example/svc/web"))).count).toBe(0);
  expect(read(under("_tcp/_web/")).kvs[0]).toEqual({ ...kvs[0], key: "/skydns/example/svc/_tcp/_web/i1" });
  expect(read(oneKey(ascii("/skydns/example/svc/_tcp/_web/i1"))).count).toBe(1);
});

test("only instances in service have records, and only services whose name is a label", () => {
  const up = { address: "10.0.0.7", port: 80 };
  const { names } = storeWith({
    [at("web", "A b")]: up,
    [at("web", "drains")]: { ...up, status: "draining" },
    [at("web", "no-host")]: { address: "a b" },
    [at("web2", "i1")]: up,
    [at("Web", "i1")]: up,
    [at("a/b", "i1")]: up,
  });
  expect(names(under("web/"))).toEqual([expect.stringMatching(/^web\/id-[0-9a-f]{8}$/)]);
  expect(names(under(""))).toEqual([expect.stringMatching(/^web\/id-/), "web2/i1"]);
  expect(names(under("Web/"))).toEqual([]);
});

test("names with capitals are found in lower case, unless another spelling owns the name", () => {
  const up = (address: string, status = "passing") => ({ address, status });
  const { read, names } = storeWith({
    [at("Web-1", "Node-A")]: up("10.0.0.1"),
    [at("Web-1", "Node-B")]: up("10.0.0.2"),
    [at("Web-1", "node-b")]: up("10.0.0.3", "draining"),
    [at("wEB-1", "later")]: up("10.0.0.4"),
    [at("WEB-12", "longer")]: up("10.0.0.5"),
    [at("API", "upper")]: up("10.0.0.6"),
    [at("api", "lower")]: up("10.0.0.7"),
  });
  const [hashedA, hashedB] = ["Node-A", "Node-B"].map(hashedLabel);
  const web = [`web-1/${hashedB}`, "web-1/node-a"];
  expect(names(under("web-1/"))).toEqual(web);
  expect(names({ ...under("web-1/"), revision: 7 })).toEqual(web);
  expect(names(under(""))).toEqual(["api/lower", ...web, "web-12/longer"]);
  expect([names(under("api/")), names(under("web/"))]).toEqual([["api/lower"], []]);
  const hostOf = (label: string) =>
    read(oneKey(ascii(`/skydns/example/svc/web-1/${label}`))).kvs.map(({ value }) => /10[.\d]{3,}/.exec(value)![0]);
  expect(["node-a", hashedA!, "node-b", hashedB!].map(hostOf)).toEqual([["10.0.0.1"], [], [], ["10.0.0.2"]]);
});

test("the search for another spelling is bounded", () => {
  let probes = 0;
  expect(ownerOf("a".repeat(63), (prefix) => ++probes > 0 && !prefix.endsWith("/"))).toBeUndefined();
  expect(probes).toBeLessThan(600);
  const longest = `${"a".repeat(62)}A`;
  expect(ownerOf(longest.toLowerCase(), (prefix) => `${longest}/`.startsWith(prefix))).toBe(longest);
});

test("the name of a service has IP addresses or one host name, and its SRV name has all instances", () => {
  const { names } = storeWith(
    {
      [at("edge", "a")]: { address: "a.example", zone: "us-1", weight: 9 },
      [at("edge", "b")]: { address: "b.example", zone: "eu-1" },
      [at("edge", "c")]: { address: "c.example", zone: "eu-1", weight: 2 },
      [at("mixed", "a")]: { address: "a.example" },
      [at("mixed", "b")]: { address: "::7" },
    },
    "eu-1",
  );
  expect(names(under("edge/"))).toEqual(["edge/c"]);
  expect(names(under("mixed/"))).toEqual(["mixed/b"]);
  expect(names(under("_tcp/_edge/"))).toEqual(["_tcp/_edge/a", "_tcp/_edge/b", "_tcp/_edge/c"]);
  expect(names(oneKey(ascii("/skydns/example/svc/mixed/a")))).toEqual(["mixed/a"]);
});

test("an instance with wrongly typed fields is still found, and breaks no list", () => {
  const wrong = { scheme: 7, zone: { a: 1 }, version: [1], weight: "5", tags: "ab", meta: null };
  const { store, read } = storeWith({ [at("web", "i1")]: { address: "10.0.0.7", port: 80, ...wrong } });
  const services = unsliced(servicesIn(store.range(readOf(keysUnder(kindPrefix("services")))).kvs));
  expect(unsliced(serviceTargets(services))).toEqual([
    {
      targets: ["10.0.0.7:80"],
      labels: { __meta_quorate_service: "web", __meta_quorate_instance: "i1", __meta_quorate_status: "passing" },
    },
  ]);
  expect(read(under("web/")).kvs.map(({ value }) => JSON.parse(utf8Decode(value)) as object)).toMatchObject([
    { host: "10.0.0.7", weight: 1 },
    { text: "id=i1" },
  ]);
  expect(services.get("web")).toMatchObject([{ tags: [], meta: {} }]);
});

test("the preferred zone comes first", () => {
  const near = { address: "10.0.0.7", zone: "eu-1" };
  const { read } = storeWith({ [at("web", "a")]: near, [at("web", "b")]: { ...near, zone: "us-1" } }, "eu-1");
  expect(read(under("web/")).kvs.flatMap(({ value }) => (JSON.parse(value) as { priority?: number }).priority ?? [])).toEqual([10, 20]);
});

test("stored records stay, unless a service has their name, and requests can limit, count and order as usual", () => {
  const up = { address: "10.0.0.7" };
  const { read, names, store } = storeWith({
    [at("web", "b")]: up,
    "/skydns/example/svc/web/a": { host: "stored" },
    "/skydns/example/svc/web/b": { host: "stored" },
    "/skydns/example/other": { host: "stored" },
  });
  expect(names(under("web/"))).toEqual(["web/a", "web/b"]);
  expect(read(oneKey(ascii("/skydns/example/svc/web/b"))).kvs[0]!.value).toContain("10.0.0.7");
  expect(names({ ...under("web/"), sortOrder: "descend", limit: 2 })).toEqual(["web/b"]);
  expect(read({ ...under("web/"), countOnly: true })).toMatchObject({ kvs: [], count: 3 });
  expect(names({ key: ascii("/skydns/example/svc/web/b"), end: ZERO })).toEqual(["web/b"]);
  // Other ranges return only stored keys, so that computed records are never copied.
  expect(store.range(readOf({ key: EMPTY, end: ZERO })).count).toBe(4);
});

describe("the records of many instances", () => {
  const many = Object.fromEntries(
    Array.from({ length: 600 }, (_, n) => [at(n % 3 === 0 ? "web" : "web-2", `i${n}`), { address: `10.0.0.${n % 250}`, weight: n % 7 }]),
  );
  const values = { ...many, "/skydns/example/svc/web/i3": { host: "hidden" }, "/skydns/example/svc/web/own": { host: "stored" } };

  function opened(store: StoreView, request: RangeRequest): LongRange {
    const found = store.openRange(request);
    if (!(found instanceof LongRange)) throw new Error("they were computed at once");
    return found;
  }
  const resultOf = (found: LongRange) => ({ kvs: [...found.slices()].flat(), more: found.more, count: found.count });

  test.each<Partial<RangeRequest>>([
    {},
    under("web/"),
    under("_tcp/_web/"),
    oneKey(ascii("/skydns/example/svc/web/i3")),
    { ...under("web/i3"), end: ZERO, limit: 7 },
    { sortOrder: "descend", limit: 700 },
    { sortTarget: "value", sortOrder: "descend", limit: 5, keysOnly: true },
    { countOnly: true },
    { minModRevision: 590 },
    { revision: 500 },
  ])("are computed in steps, with the same result: %j", (fields) => {
    const { store } = storeWith(values);
    const request = readOf({ ...under(""), ...fields }, fields);
    const found = opened(store, request);
    expect([...found.prepare(() => 0)].length).toBeGreaterThan(4);
    expect(resultOf(found)).toEqual(store.range(request));
    expect(found.count).toBeGreaterThan(0);
  });

  test("reflect the state at the time of the request", () => {
    const { store, machine } = storeWith(values);
    const request = readOf(under(""));
    const [expected, found] = [store.range(request), opened(store, request)];
    machine.apply({ kind: "delete", key: ZERO, end: ZERO, prevKv: false, time: 1_000 }, { index: 603, term: 1 });
    Array.from(found.prepare(() => 0));
    expect([resultOf(found), store.range(request).count]).toEqual([expected, 0]);
  });

  test("reserve memory before they are read, and survive a compaction in the meantime", () => {
    const { store, machine } = storeWith(values);
    const [request, reads] = [readOf(under("")), vi.spyOn(machine, "openRange")];
    const found = opened(store, request);
    const steps = found.prepare(() => 0);
    expect(steps.next().value).toBeGreaterThan(100_000);
    expect(reads.mock.calls.map(([{ key }]) => key)).toEqual([request.key]);
    machine.apply({ kind: "txn", ...txnOf([], [putOp(ascii("other"), EMPTY)]), time: 1_000 }, { index: 603, term: 1 });
    machine.apply({ kind: "compact", revision: machine.revision, time: 1_000 }, { index: 604, term: 1 });
    Array.from(steps);
    expect(resultOf(found)).toEqual(store.range(request));
  });

  test("do not count as a light read, and exceed the limit of a quick read", () => {
    const { store } = storeWith(values);
    const [request, budget] = [readOf(under("")), syncReadBudget()];
    store.range(request, budget);
    expect([budget.isTooLong, store.isLight?.(request), store.isLight?.(readOf(oneKey(ascii("a"))))]).toEqual([true, false, true]);
  });
});

test("records are computed again only after their service or a stored record has changed", () => {
  const { machine, read, names } = storeWith({ [at("Web", "i1")]: { address: "10.0.0.7" } });
  const write = (key: string) =>
    machine.apply({ kind: "txn", ...txnOf([], [putOp(ascii(key), ascii('{"address":"10.0.0.8"}'))]), time: 1_000 }, { index: 2, term: 1 });
  const [record] = read(under("web/")).kvs;
  write(at("other", "i1"));
  expect(read(under("web/")).kvs[0]).toBe(record);
  write(at("Web", "i2"));
  expect(names(under("web/"))).toEqual(["web/i1", "web/i2"]);
  write(at("web", "i3"));
  expect(names(under("web/"))).toEqual(["web/i3"]);
  write("/skydns/example/svc/web/stored");
  expect(names(under("web/"))).toEqual(["web/i3", "web/stored"]);
});
