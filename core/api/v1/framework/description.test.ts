import { expect, test } from "vitest";
import { LocalMember } from "../../../../test/helpers/local-member.ts";
import { localServices } from "../../../../test/helpers/local-services.ts";
import { utf8Encode } from "../../../bytes/utf8.ts";
import type { ApiRequest } from "../../http/exchange.ts";
import { v1Document } from "./description.ts";
import { v1Routes } from "../routes.ts";

test("the document is made in slices, once for all who ask at the same time or later", async () => {
  const seen = { nowMs: 0, pauses: 0 };
  const pause = (): Promise<void> => new Promise((resolve) => (seen.pauses++, setImmediate(resolve)));
  const monotonicMs = (): number => seen.nowMs++;
  const version = "0.0.0-slices";
  const ask = async (): Promise<unknown> => {
    const { handle } = v1Routes({ ...localServices(new LocalMember(), { pause, monotonicMs }), version })[0]!;
    const request = { method: "GET", path: "/v1/openapi.json", query: "", body: "", header: () => undefined };
    return (await handle(request as unknown as ApiRequest)).body;
  };
  const whole = utf8Encode(`${JSON.stringify(v1Document(version))}\n`);
  expect((await Promise.all([ask(), ask()])).map((body) => body === whole)).toEqual([true, true]);
  expect(seen.pauses).toBeGreaterThan(10);
  const { pauses } = seen;
  expect([(await ask()) === whole, seen.pauses]).toEqual([true, pauses]);
});
