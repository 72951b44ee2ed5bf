import { afterEach, expect, test, vi } from "vitest";
import { prepareRequest } from "./service-request.ts";
import { BUFFERED_BYTES_MAX } from "./upload.ts";

afterEach(() => void vi.unstubAllGlobals());

async function sentLength(bytes: number): Promise<string | null> {
  const given = { method: "POST", body: "a".repeat(bytes), headers: { "content-length": `${bytes}` } };
  const { init } = await prepareRequest("/", given, { custom: undefined, gateway: {} });
  return init.headers.get("content-length");
}

test("in the edge runtime of Next.js, only a streamed body keeps its Content-Length", async () => {
  expect(await sentLength(3)).toBe("3");
  vi.stubGlobal("EdgeRuntime", "edge-runtime");
  expect(await sentLength(3)).toBeNull();
  expect(await sentLength(BUFFERED_BYTES_MAX + 1)).toBe(`${BUFFERED_BYTES_MAX + 1}`);
});

test("a gateway streams a large OPTIONS request, and does not take it for repeatable", async () => {
  const prepare = (bytes: number): ReturnType<typeof prepareRequest> =>
    prepareRequest("/", { method: "OPTIONS", body: "a".repeat(bytes) }, { custom: undefined, gateway: {} });
  expect(await prepare(3)).toMatchObject({ isSafe: true, upload: undefined });
  expect(await prepare(BUFFERED_BYTES_MAX + 1)).toMatchObject({ isSafe: false, upload: expect.anything() });
});
