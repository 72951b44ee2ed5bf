/**
 * Status, messages and timeouts as gRPC encodes them in headers and trailers.
 * Source: https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md.
 */
import { Buffer } from "node:buffer";
import { TIMEOUT_UNIT_MS } from "../../core/api/v3/gateway/grpc-timeout.ts";
import { CODES, type ErrorCode } from "../../core/errors.ts";

export const OK = 0;

/** The result of a call. */
export interface GrpcStatus {
  /** 0 to 16. */
  readonly code: number;
  readonly message: string;
}

export const statusOf = (code: ErrorCode, message: string): GrpcStatus => ({ code: CODES[code], message });

/** etcd's Go client repeats a write on another member only after this message (`isSafeRetryMutableRPC` in client/v3/retry.go). */
export const NOT_SENT: GrpcStatus = statusOf("unavailable", "there is no connection available");

const NAMES = new Map<number, string>(Object.entries(CODES).map(([name, code]) => [code, name.charAt(0).toUpperCase() + name.slice(1)]));

/** Name of a code as Go prints it and metrics label it: `OK`, `InvalidArgument` … */
export const codeName = (code: number): string => (code === OK ? "OK" : (NAMES.get(code) ?? String(code)));

/** Characters that must be encoded in `grpc-message`. */
const SPECIAL = /[^ -$&-~]/;

/** Percent-encodes all UTF-8 bytes that are not printable ASCII, and the percent sign. */
export function encodeMessage(message: string): string {
  if (!SPECIAL.test(message)) return message;
  let out = "";
  for (const byte of Buffer.from(message, "utf8")) {
    const plain = byte >= 0x20 && byte <= 0x7e && byte !== 0x25;
    out += plain ? String.fromCharCode(byte) : `%${byte.toString(16).toUpperCase().padStart(2, "0")}`;
  }
  return out;
}

/** Parses `grpc-timeout`. @returns milliseconds; undefined if it is malformed */
export function timeoutMs(text: string): number | undefined {
  const [, digits, unit] = /^([0-9]{1,8})([HMSmun])$/.exec(text) ?? [];
  return digits === undefined ? undefined : Number(digits) * TIMEOUT_UNIT_MS[unit!]!;
}
