import { expect, test } from "vitest";
import { resumedCall } from "./resumed-call.ts";

test("resumedCall() adds the elapsed time to the wait, with headers that only have get(), as those of the CLI", () => {
  const decode = (_: string, headers: Pick<Headers, "get">) => ["quorate-waited", "etag"].map((name) => headers.get(name));
  const call = resumedCall({ method: "POST", path: "/v1/locks/a?wait=900ms", waitMs: 900, repeatable: true, decode }, 200);
  const sent = new Map(Object.entries({ "quorate-waited": "50", etag: "7" }));
  const headers = { get: (name: string) => sent.get(name) ?? null } as Headers;
  expect([call.path, call.decode("", headers)]).toEqual(["/v1/locks/a?wait=700ms", ["250", "7"]]);
});
