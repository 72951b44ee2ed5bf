import { describe, expect, it } from "vitest";
import * as errors from "../../errors.ts";
import { CODES, type ErrorCode } from "../../errors.ts";
import { statusOf } from "./error-table.ts";
import { mayHaveHappened } from "../../replica/unknown-outcome.ts";
import { v3Error } from "../v3/gateway/error-reply.ts";

const noBug = (error: unknown): void => {
  throw new Error("taken for a bug", { cause: error });
};

it("mayHaveHappened() never reports an applied write as not applied", () => {
  const lost = [errors.errTimeout(), errors.errLeaderChanged(), errors.errStopped(), errors.errStorageFailed("log", "write", "EIO")];
  expect(lost.map(mayHaveHappened)).toEqual([true, true, true, true]);
  expect(mayHaveHappened(errors.errNoLeader())).toBe(false);
});

describe("v3Error()", () => {
  it("writes the same as etcd's gateway", () => {
    const reply = v3Error(errors.errLeaseNotFound(), noBug, {});
    const text = '"etcdserver: requested lease not found"';
    expect(reply).toEqual({
      status: 404,
      headers: { "content-type": "application/json" },
      body: `{"error":${text},"message":${text},"code":5}`,
    });
  });

  it("reports a bug to the host with the request, and hides it from the client", () => {
    const reported: unknown[] = [];
    const bug = new TypeError("secret detail");
    const reply = v3Error(bug, (...of) => reported.push(of), { source: { requestId: "r-1" } });
    expect(reported).toEqual([[bug, { requestId: "r-1" }]]);
    expect(reply.status).toBe(500);
    expect(JSON.parse(reply.body as string)).toMatchObject({ code: CODES.internal });
    expect(reply.body).not.toContain("secret");
  });

  it("has a status for every code", () => {
    for (const code of Object.keys(CODES) as ErrorCode[]) expect(statusOf(code), code).toBeGreaterThanOrEqual(400);
    expect(statusOf("failedPrecondition")).toBe(412);
  });
});
