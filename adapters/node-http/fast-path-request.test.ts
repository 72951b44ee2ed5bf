import { expect, test } from "vitest";
import { parseHead, withCrlf } from "./fast-path-request.ts";

const read = (text: string) => parseHead(text, 0, text.indexOf("\r\n\r\n"));
const HOST = "Host: a\r\n";

test("reads the request line, the headers and the length", () => {
  expect(
    read(`PUT /v1/kv/a%20b?x=1 HTTP/1.1\r\n${HOST}Content-Length: 12\r\nX-Empty:\r\nETag:\t"1" \r\nConnection: Keep-Alive\r\n\r\n`),
  ).toEqual({
    method: "PUT",
    target: "/v1/kv/a%20b?x=1",
    fields: ["host", "a", "content-length", "12", "x-empty", "", "etag", '"1"', "connection", "Keep-Alive"],
    length: 12,
  });
});

test.each([
  `get / HTTP/1.1\r\n${HOST}\r\n`,
  `HEAD / HTTP/1.1\r\n${HOST}\r\n`,
  `GET http://a/ HTTP/1.1\r\n${HOST}\r\n`,
  `GET /a b HTTP/1.1\r\n${HOST}\r\n`,
  `GET /\xe9 HTTP/1.1\r\n${HOST}\r\n`,
  `GET / HTTP/1.0\r\n${HOST}\r\n`,
  "GET / HTTP/1.1\r\nX: 1\r\n\r\n",
  `GET / HTTP/1.1\r\n${HOST}${HOST}\r\n`,
  `GET / HTTP/1.1\r\n${HOST}A : 1\r\n\r\n`,
  `GET / HTTP/1.1\r\n${HOST}A: 1\r\n folded\r\n\r\n`,
  `GET / HTTP/1.1\r\n${HOST}A: 1\nB: 2\r\n\r\n`,
  `GET / HTTP/1.1\r\n${HOST}A: \xff\r\n\r\n`,
  `GET / HTTP/1.1\n${HOST}\r\n`,
  `PUT / HTTP/1.1\r\n${HOST}Content-Length: 1\r\nContent-Length: 1\r\n\r\n`,
  `PUT / HTTP/1.1\r\n${HOST}Content-Length: +1\r\n\r\n`,
  `PUT / HTTP/1.1\r\n${HOST}Content-Length: 1, 1\r\n\r\n`,
  `PUT / HTTP/1.1\r\n${HOST}Content-Length: 9999999999\r\n\r\n`,
  `PUT / HTTP/1.1\r\n${HOST}Transfer-Encoding: chunked\r\nContent-Length: 1\r\n\r\n`,
  `PUT / HTTP/1.1\r\n${HOST}Expect: 100-continue\r\n\r\n`,
  `GET / HTTP/1.1\r\n${HOST}Connection: close\r\n\r\n`,
  `GET / HTTP/1.1\r\n${HOST}Upgrade: websocket\r\n\r\n`,
])("leaves %j to Node", (text) => {
  expect(read(text)).toBeUndefined();
});

test("takes little time for long headers, valid or not", () => {
  const long = `GET / HTTP/1.1\r\n${HOST}A:${" ".repeat(16_000)}`;
  expect([read(`${long}\r\n\r\n`)?.length, read(`${long}\0\r\n\r\n`)]).toEqual([0, undefined]);
});

test.each([
  ["GET / HTTP/1.1\nHost: a\n\n", "GET / HTTP/1.1\r\nHost: a\r\n\r\n"],
  ["PUT / HTTP/1.1\nHost: a\n\nbody\r\n\n\n", "PUT / HTTP/1.1\r\nHost: a\r\n\r\nbody\r\n\n\n"],
  ["GET / HTTP/1.1\nHost: a\n", undefined],
  ["GET / HTTP/1.1\r\nHost: a\r\n\r\nbody\n\n", undefined],
  ["GET / HTTP/1.1\r\nHost: a\r\nA: 1\nTransfer-Encoding: chunked\r\n\r\n", undefined],
  ["GET / HTTP/1.1\r\nHost: a\r\nA: 1\n\nDELETE /b HTTP/1.1\r\nHost: a\r\n\r\n", undefined],
])("normalises the line endings of %j", (text, normalised) => {
  expect(withCrlf(text)).toBe(normalised);
});
