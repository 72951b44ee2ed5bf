import { describe, expect, test } from "vitest";
import { type Endpoint, type Endpoints, endpointsOf } from "./endpoints.ts";

let now = 0;
const host = { monotonicMs: () => now, randomBytes: () => Uint8Array.of(1) };
const make = (...urls: string[]): Endpoints => endpointsOf(urls, host);
const chosen = (endpoints: Endpoints, count = 1): string[] => Array.from({ length: count }, () => endpoints.choose().url);

describe("Endpoints", () => {
  test("uses each endpoint once, and then the one with the shortest recent response time", () => {
    const endpoints = make("http://a", "http://b/", "http://a");
    expect(endpoints.count).toBe(2);
    const first = endpoints.choose();
    endpoints.responded(first, 10);
    const second = endpoints.choose();
    expect([first.url, second.url]).toEqual(["http://a", "http://b"]);
    endpoints.responded(second, 30);
    expect(chosen(endpoints, 3)).toEqual(["http://a", "http://a", "http://a"]);
    // It becomes slow, so after a while the other one is faster.
    for (let n = 0; n < 8; n++) endpoints.responded(first, 100);
    expect(chosen(endpoints)).toEqual(["http://b"]);
  });

  test.each(["", "localhost:2379", "ftp://a", "http://", "http://a?x=1", "http://a/#b", "http://ann:pw@a", undefined as unknown as string])(
    "rejects the invalid URL %j without revealing its password",
    (url) => {
      expect(() => make(url)).toThrow("url must begin with http:// or https://");
      expect(() => make(url)).not.toThrow("pw");
    },
  );

  test("tries the other endpoints now and then", () => {
    const endpoints = make("http://a", "http://b");
    for (const one of [endpoints.choose(), endpoints.choose(new Set([endpoints.choose()]))])
      endpoints.responded(one, one.url === "http://a" ? 1 : 9);
    expect(new Set(chosen(endpoints, 40))).toEqual(new Set(["http://a", "http://b"]));
    expect(chosen(endpoints, 320).filter((url) => url === "http://b")).toHaveLength(10);
  });

  test("avoids a failed endpoint, longer each time, and then tries it again", () => {
    const endpoints = make("http://a", "http://b");
    const a = endpoints.choose();
    endpoints.responded(a, 1);
    endpoints.responded(endpoints.choose(new Set([a])), 9);
    const banned = (): number => {
      const from = now;
      endpoints.failed(a);
      while (endpoints.choose().url !== "http://a") now += 100;
      return now - from;
    };
    expect([banned(), banned(), banned()]).toEqual([500, 1_000, 2_000]);
    for (let n = 0; n < 20; n++) endpoints.failed(a);
    now += 30_000;
    expect(endpoints.choose()).toBe(a);
    endpoints.failed(a);
    endpoints.responded(a, 1);
    expect(endpoints.choose()).toBe(a);
  });

  test("uses the endpoint whose ban expires first if all have failed, and prefers untried ones", () => {
    const endpoints = make("http://a", "http://b", "http://c");
    const tried = new Set<Endpoint>();
    for (let n = 0; n < 3; n++) {
      const next = endpoints.choose(tried);
      tried.add(next);
      endpoints.failed(next);
      now += 10;
    }
    expect([...tried].map(({ url }) => url)).toEqual(["http://a", "http://b", "http://c"]);
    expect(chosen(endpoints)).toEqual(["http://a"]);
  });

  test.each([0, 1_800_000_000_000])("tries every endpoint before reusing one, on a clock that starts at %d", (begin) => {
    now = begin; // the clock of Workers counts from 1970
    const endpoints = make("http://a", "http://b");
    const a = endpoints.choose();
    endpoints.failed(a);
    now += 5_000;
    endpoints.failed(endpoints.choose(new Set([a])));
    expect(endpoints.choose(new Set([a])).url).toBe("http://b");
  });
});
