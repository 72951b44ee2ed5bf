import { describe, expect, test } from "vitest";
import { headerBlock as encoded } from "./header-encoder.ts";
import { HeaderDecoder, MALFORMED_BLOCK } from "./header-decoder.ts";
import { RequestHead, fieldOf } from "./header-field.ts";

const LIST_BYTES_MAX = 64 * 1024;

const decoderOf = (): ((hex: string) => string[] | undefined) => {
  const decoder = new HeaderDecoder(LIST_BYTES_MAX);
  return (hex) => {
    const block = Buffer.from(hex.replaceAll(" ", ""), "hex");
    return decoder.decode(block, 0, block.length)?.map(({ name, value }) => `${name}: ${value}`);
  };
};

describe("blocks of headers", () => {
  test("are decoded as in the examples of the standard (RFC 7541 appendices C.3 and C.4)", () => {
    const first = [":method: GET", ":scheme: http", ":path: /", ":authority: www.example.com"];
    const blocks = [
      [
        "828684410f7777772e6578616d706c652e636f6d",
        "828684be58086e6f2d6361636865",
        "828785bf400a637573746f6d2d6b65790c637573746f6d2d76616c7565",
      ],
      ["828684418cf1e3c2e5f23a6ba0ab90f4ff", "828684be5886a8eb10649cbf", "828785bf408825a849e95ba97d7f8925a849e95bb8e8b4bf"],
    ];
    for (const requests of blocks) {
      const decode = decoderOf();
      expect(requests.map((request) => decode(request))).toEqual([
        first,
        [...first, "cache-control: no-cache"],
        [":method: GET", ":scheme: https", ":path: /index.html", ":authority: www.example.com", "custom-key: custom-value"],
      ]);
    }
  });

  test("evict the oldest fields when the table is full or shrinks", () => {
    const decode = decoderOf();
    const indexed = (n: number): string => `4003782d3${n}0176`; // x-N: v, with 36 bytes in the table
    decode(indexed(1) + indexed(2));
    expect(decode("be bf")).toEqual(["x-2: v", "x-1: v"]);
    decode("3f05"); // 36 bytes, so one field
    expect(decode("be")).toEqual(["x-2: v"]);
    expect(() => decode("bf")).toThrow(MALFORMED_BLOCK);
  });

  test.each([
    ["an unknown number", "ff00"],
    ["the number 0", "80"],
    ["a text that is longer than the block", "00 0561 62"],
    ["an endless number", "ffffffffffffffff"],
    ["a table larger than announced", "3fe11f 82 3fe21f"],
    ["a change of the table after a field", "82 20"],
    ["the Huffman code for the end", "00 8161 84ffffffff"],
    ["padding of a whole byte", "00 0161 821fff"],
    ["padding of zeros", "00 0161 8118"],
  ])("are refused with %s", (_, hex) => {
    expect(() => decoderOf()(hex)).toThrow(MALFORMED_BLOCK);
  });

  test("that are too large are decoded for the table, but not returned", () => {
    const decode = decoderOf();
    expect(decode(`4001617fd10e${"61".repeat(2_000)}`)?.[0]).toHaveLength(2_003);
    expect(decode("be".repeat(40))).toBeUndefined();
    expect(decode("be")).toHaveLength(1);
  });

  test("are encoded so that they can be decoded", () => {
    const value = "é\xff".normalize("NFC") + "v".repeat(300);
    const block = Buffer.from(encoded("412", ["a", "", "b", value]), "latin1");
    const fields = new HeaderDecoder(LIST_BYTES_MAX).decode(block, 0, block.length)!;
    expect(fields.map(({ name, value }) => [name, value])).toEqual([
      [":status", "412"],
      ["a", ""],
      ["b", value],
    ]);
    expect(Buffer.from(encoded("200", []), "latin1").toString("hex")).toBe("88");
  });
});

describe("the head of a request", () => {
  const line = { ":method": "GET", ":scheme": "http", ":path": "/a?b" };
  const headOf = (fields: Readonly<Record<string, string>>) =>
    RequestHead.of(Object.entries(fields).map(([name, value]) => fieldOf(name, value)));

  test("has the parts of the request line, and an authority as some Go clients send it", () => {
    const head = headOf({ ...line, ":authority": "http://127.0.0.1:2379", "content-length": "5", te: "trailers" })!;
    expect([head.method, head.path, head.authority, head.contentLength]).toEqual(["GET", "/a?b", "http://127.0.0.1:2379", 5]);
    expect([head.get("te"), head.get("none")]).toEqual(["trailers", undefined]);
  });

  test.each([
    { ":scheme": "http", ":path": "/" },
    { ":method": "GET", ":scheme": "http" },
    { ...line, ":path": "" },
    { ...line, ":status": "200" },
    { ":method": "GET", a: "1", ":scheme": "http", ":path": "/" },
    { ...line, "X-Upper": "1" },
    { ...line, "a b": "1" },
    { ...line, a: "1\r\nb: 2" },
    { ...line, connection: "close" },
    { ...line, "transfer-encoding": "chunked" },
    { ...line, te: "gzip" },
    { ...line, "content-length": "-1" },
  ])("is refused with %j", (fields) => {
    expect(headOf(fields)).toBeUndefined();
  });
});
