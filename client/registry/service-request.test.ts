import { afterEach, expect, test, vi } from "vitest";
import { type SendOptions, prepareRequest } from "./service-request.ts";
import { BUFFERED_BYTES_MAX } from "./upload.ts";

const DIRECT: SendOptions = { custom: undefined, gateway: undefined };
const GATEWAY: SendOptions = { custom: undefined, gateway: {} };
const SHOP = "https://shop.example/cart";

afterEach(() => void vi.unstubAllGlobals());

async function sentLength(bytes: number): Promise<string | null> {
  const given = { method: "POST", body: "a".repeat(bytes), headers: { "content-length": `${bytes}` } };
  const { init } = await prepareRequest("/", given, GATEWAY);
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
    prepareRequest("/", { method: "OPTIONS", body: "a".repeat(bytes) }, GATEWAY);
  expect(await prepare(3)).toMatchObject({ isSafe: true, upload: undefined });
  expect(await prepare(BUFFERED_BYTES_MAX + 1)).toMatchObject({ isSafe: false, upload: expect.anything() });
});

test.each([SHOP, new URL(SHOP), new Request(SHOP)])("the options apply to the address %s", async (input) => {
  const { url, init } = await prepareRequest(input, { headers: { accept: "text/csv" } }, DIRECT);
  expect([url.href, init.headers.get("accept")]).toEqual([SHOP, "text/csv"]);
});

test("a read without options is not copied", async () => {
  const read = new Request(SHOP);
  const copy = vi.fn<() => void>();
  vi.stubGlobal("Request", copy);
  await prepareRequest(read, {}, DIRECT);
  expect(copy).not.toHaveBeenCalled();
});

test("a write whose body has been read is refused, and not sent without it", async () => {
  const write = new Request(SHOP, { method: "POST", body: "abc" });
  for await (const chunk of write.body!) expect(chunk).toHaveLength(3);
  await expect(prepareRequest(write, {}, DIRECT)).rejects.toThrow(TypeError);
});

test("the signal of the options replaces that of the request", async () => {
  const request = new Request(SHOP);
  const { signal } = new AbortController();
  expect((await prepareRequest(request, {}, DIRECT)).signal).toBe(request.signal);
  expect((await prepareRequest(request, { signal }, DIRECT)).signal).toBe(signal);
});

test.each([
  ["a gateway", SHOP, GATEWAY, { "accept-encoding": "br", "x-forwarded-host": "shop.example", "x-forwarded-proto": "https" }],
  ["a gateway that gets only a path", "/cart", GATEWAY, { "accept-encoding": "br" }],
  ["a direct call", SHOP, DIRECT, {}],
])("the headers of %s", async (_, input, options, expected) => {
  const { init } = await prepareRequest(input, { headers: { "accept-encoding": "br", connection: "close" } }, options);
  expect(Object.fromEntries(init.headers)).toEqual(expected);
});

test("only a gateway drops the body that workerd keeps on a GET request", async () => {
  const withBody = (): Request =>
    Object.defineProperty(new Request(SHOP, { headers: { "content-length": "3" } }), "body", { value: new Response("abc").body });
  const forwarded = await prepareRequest(withBody(), {}, GATEWAY);
  expect([forwarded.init.body, forwarded.init.headers.get("content-length")]).toEqual([null, null]);
  const direct = await prepareRequest(withBody(), {}, DIRECT);
  expect([await new Response(direct.init.body).text(), direct.init.headers.get("content-length")]).toEqual(["abc", "3"]);
});

test("the body of a write is found although Firefox has no `body` on a request, and that of a read is not looked for", async () => {
  vi.spyOn(Request.prototype, "body", "get").mockReturnValue(undefined as never);
  const readBody = vi.spyOn(Request.prototype, "arrayBuffer");
  const { init } = await prepareRequest(SHOP, { method: "POST", body: "abc" }, DIRECT);
  expect(await new Response(init.body).text()).toBe("abc");
  await prepareRequest(SHOP, {}, DIRECT);
  expect(readBody).toHaveBeenCalledOnce();
});

test("an empty body is sent as none", async () => {
  expect((await prepareRequest(SHOP, { method: "POST", body: "" }, DIRECT)).init.body).toBeNull();
});

test.each([
  { method: "POST", hasLength: true, isStreamed: true },
  { method: "POST", hasLength: false, isStreamed: false },
  { method: "OPTIONS", hasLength: true, isStreamed: false },
])("outside a gateway, a large body: %o", async ({ method, hasLength, isStreamed }) => {
  const body = "a".repeat(BUFFERED_BYTES_MAX + 1);
  const headers = hasLength ? { "content-length": `${body.length}` } : {};
  const { upload, isSafe } = await prepareRequest(SHOP, { method, body, headers }, DIRECT);
  expect({ isStreamed: upload !== undefined, isSafe }).toEqual({ isStreamed, isSafe: method === "OPTIONS" });
});

test("a Worker reads a body in large chunks if its stated length is large", async () => {
  vi.stubGlobal("FixedLengthStream", Object);
  const getReader = vi.spyOn(ReadableStream.prototype, "getReader");
  await sentLength(3);
  expect(getReader).not.toHaveBeenCalledWith({ mode: "byob" });
  await sentLength(BUFFERED_BYTES_MAX + 1);
  expect(getReader).toHaveBeenCalledWith({ mode: "byob" });
});

test.each([
  ["a read follows redirects", "GET", DIRECT, "follow"],
  ["a write returns redirects", "POST", DIRECT, "manual"],
  ["a gateway returns redirects", "GET", GATEWAY, "manual"],
])("%s", async (_, method, options, expected) => {
  expect((await prepareRequest(SHOP, { method }, options)).init.redirect).toBe(expected);
});
