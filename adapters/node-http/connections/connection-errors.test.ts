import { expect, test } from "vitest";
import { isConnectionError } from "./connection-errors.ts";

const errorWith = (fields: object): Error => Object.assign(new Error("test"), fields);

test.each([
  ["a reset", { code: "ECONNRESET", syscall: "read" }, true],
  ["a reply on a closed stream", { code: "ERR_HTTP2_INVALID_STREAM" }, true],
  ["a connection for which no file descriptor is left", { code: "EMFILE", syscall: "accept" }, true],
  ["a file for which no file descriptor is left", { code: "EMFILE", syscall: "open" }, false],
  ["a full disk", { code: "ENOSPC", syscall: "write" }, false],
  ["a bug", {}, false],
])("%s", (_, fields, expected) => expect(isConnectionError(errorWith(fields))).toBe(expected));

test("values other than errors", () => expect(isConnectionError("ECONNRESET")).toBe(false));
