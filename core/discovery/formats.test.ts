import { describe, expect, test } from "vitest";
import { hostKind } from "../recipes/registry/endpoint.ts";
import type { Instance } from "../recipes/registry/services.ts";
import { unsliced } from "../flow/steps.ts";
import { loadAssignments } from "./envoy.ts";
import { type Catalogue, inService, wholeWeights } from "./instances.ts";
import { memberTargets, serviceTargets } from "./prometheus.ts";
import { traefikConfig } from "./traefik.ts";

function instance(id: string, more: Partial<Instance> = {}): Instance {
  return { id, address: "10.0.0.7", port: 80, weight: 1, tags: [], status: "passing", meta: {}, revision: 3, incarnation: 2, ...more };
}

const catalogue = (...instances: readonly Instance[]): Catalogue => new Map([["web", instances]]);

/** Strings with a special meaning in a URL, a file or a record. */
const UNSAFE = [
  "",
  " ",
  "a b",
  "a/b",
  "user@host",
  "a:b",
  "host?x",
  "a;b",
  "${HOME}",
  'a"b',
  "a\nb",
  "-a",
  "a..b",
  "1".repeat(400),
  "1.2.3",
  "::1]:80/",
];

describe("addresses", () => {
  test.each([
    ["10.0.0.7", "ipv4"],
    ["255.255.255.255", "ipv4"],
    ["::1", "ipv6"],
    ["2001:db8::7", "ipv6"],
    ["web-1.example.com", "name"],
    ["localhost", "name"],
    ["web.example.", "name"],
    ["10.0.0.07", undefined],
    ["a.0x10", undefined],
    ["256.0.0.1", undefined],
    ["1.2.3.4.", undefined],
  ])("%s is %s", (address, kind) => expect(hostKind(address)).toBe(kind));

  test("an invalid host appears in no output", () => {
    const services = catalogue(...UNSAFE.map((address, at) => instance(`i${at}`, { address })));
    expect(unsliced(inService(services.get("web")!))).toEqual([]);
    expect(unsliced(serviceTargets(services))).toEqual([]);
    expect(unsliced(loadAssignments(services, []))).toMatchObject([{ endpoints: [] }]);
    expect(unsliced(traefikConfig(services))).toEqual({ http: { services: { web: { loadBalancer: { passHostHeader: true } } } } });
  });
});

test("requests go to passing instances, fall back to warning ones, and avoid draining or critical ones", () => {
  const statuses = ["passing", "warning", "critical", "draining"] as const;
  const all = statuses.map((status) => instance(status, { status }));
  expect(unsliced(inService(all)).map(({ id }) => id)).toEqual(["passing"]);
  expect(unsliced(inService(all.slice(1))).map(({ id }) => id)).toEqual(["warning"]);
  expect(unsliced(inService(all.slice(2)))).toEqual([]);
  expect(unsliced(inService([instance("a", { weight: 0 })]))).toEqual([]);
});

test("weights become whole numbers in the same proportion", () => {
  const whole = (weights: readonly number[], max: number) =>
    wholeWeights(
      weights.map((weight) => instance("i", { weight })),
      max,
    );
  expect(whole([1, 3], 100)).toEqual([1, 3]);
  expect(whole([0.5, 1], 100)).toEqual([50, 100]);
  expect(whole([1, 1_000_000], 65_535)).toEqual([1, 1_000]);
  expect(whole([], 10)).toEqual([]);
});

describe("Prometheus", () => {
  test("each instance is a target, with its metadata as labels", () => {
    const meta = { team: "a b", "on-call": true, nested: {} };
    const one = instance("i 1", { scheme: "https", zone: "eu-1", version: "1.2", tags: ["a", "b"], status: "critical", meta });
    expect(unsliced(serviceTargets(catalogue(one)))).toEqual([
      {
        targets: ["10.0.0.7:80"],
        labels: {
          __scheme__: "https",
          __meta_quorate_service: "web",
          __meta_quorate_instance: "i 1",
          __meta_quorate_status: "critical",
          __meta_quorate_zone: "eu-1",
          __meta_quorate_version: "1.2",
          __meta_quorate_tags: ",a,b,",
          __meta_quorate_meta_team: "a b",
          __meta_quorate_meta_on_call: "true",
        },
      },
    ]);
  });

  test("IPv6 addresses are in brackets, and a missing port stays missing", () => {
    const targets = unsliced(serviceTargets(catalogue(instance("a", { address: "::1" }), instance("b", { port: undefined }))));
    expect(targets.map((group) => group.targets)).toEqual([["[::1]:80"], ["10.0.0.7"]]);
  });

  test("each started member of the cluster is a target", () => {
    const member = { id: "7", name: "m0", peerUrls: [], learner: false };
    const members = [
      { ...member, clientUrls: ["http://10.0.0.1:2379", "http://10.0.0.2:2379"] },
      { ...member, clientUrls: ["https://m.example"] },
      { ...member, clientUrls: [] },
    ];
    expect(memberTargets(members).map(({ targets, labels }) => [targets, labels["__scheme__"]])).toEqual([
      [["10.0.0.1:2379"], "http"],
      [["m.example:443"], "https"],
    ]);
  });
});

test("Traefik gets URLs with weights, and only schemes that it knows", () => {
  const instances = [instance("a", { weight: 3 }), instance("b", { scheme: "https", port: undefined }), instance("c", { scheme: "ftp" })];
  expect(unsliced(traefikConfig(catalogue(...instances)))).toMatchObject({
    http: {
      services: {
        web: {
          loadBalancer: {
            servers: [
              { url: "http://10.0.0.7:80", weight: 3 },
              { url: "https://10.0.0.7", weight: 1 },
            ],
          },
        },
      },
    },
  });
  expect(unsliced(traefikConfig(new Map()))).toEqual({});
  expect(unsliced(traefikConfig(new Map(["a\nb", "a\x7F", "a\u2028b"].map((name) => [name, instances]))))).toEqual({});
});

test.each([
  ["https://app.example/", { url: "https://app.example" }],
  ["https://app.example/fn/v1?key=1", { url: "https://app.example/fn/v1", preservePath: true }],
  ["https://app.example/a b/100%/%41", { url: "https://app.example/a%20b/100%25/%41", preservePath: true }],
])("Traefik keeps the host and path of an instance at %s", (url, server) => {
  const one = instance("a", { url, scheme: "https", address: "app.example", port: 443 });
  expect(unsliced(traefikConfig(catalogue(one))).http?.services).toEqual({
    web: { loadBalancer: { passHostHeader: false, servers: [{ ...server, weight: 1 }] } },
  });
});

test("Envoy gets IP addresses with ports, by zone, and an assignment for each requested service", () => {
  const instances = [
    instance("a", { zone: "eu-1" }),
    instance("b", { zone: "eu-2" }),
    instance("c", { address: "name" }),
    instance("d", { port: undefined, scheme: "redis" }),
  ];
  const [web, none] = unsliced(loadAssignments(catalogue(...instances), ["web", "none"]));
  expect(web!.endpoints.map(({ locality, lb_endpoints }) => [locality.zone, lb_endpoints.length])).toEqual([
    ["eu-1", 1],
    ["eu-2", 1],
  ]);
  expect(none).toMatchObject({ cluster_name: "none", endpoints: [] });
});
