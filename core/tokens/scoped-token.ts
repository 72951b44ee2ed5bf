/**
 * Scoped tokens, which grant a subset of a user's permissions. The holder of a token can derive a narrower one offline, without a key, but
 * cannot widen it. Each block is signed with the signature of the previous block, which the narrower token no longer contains (macaroons:
 * Birgisson et al., NDSS 2014). docs/internals/decisions.md explains why these are not JWTs.
 *
 *     q1.<block>.<block>…<signature>      blocks: base64url of JSON; signature: base64url of HMAC-SHA-256
 *
 * The signing key belongs to the cluster. These functions run in the server, in the client and in browsers.
 */
import { decodeBase64Url, encodeBase64Url } from "../bytes/base64.ts";
import { type Bytes, fromUint8Array, toUint8Array } from "../bytes/bytes.ts";
import { sha256 } from "../bytes/digest.ts";
import { utf8Decode, utf8Encode } from "../bytes/utf8.ts";
import { errBadField } from "../errors.ts";
import type { TokenKey } from "../store/auth/auth-change.ts";
import { secretsOf } from "./restored-key.ts";
import { refuseUnknown } from "../recipes/unknown-options.ts";

/** Content of a block. Blocks can only restrict: every block must allow a request. */
export interface Restriction {
  /** Entries of the form `kind:name:verbs`. Without it, the block does not restrict keys; an empty list allows nothing. */
  allow?: readonly string[];
  /** Expiry, in seconds since 1970. */
  exp?: number;
  /** Start of validity, in seconds since 1970. */
  nbf?: number;
  /** Restricts the token to one request: this method, and this path with its query. */
  act?: AllowedRequest;
}

export interface AllowedRequest {
  /** HTTP method. */
  method: string;
  /** Path, including the query. */
  path: string;
}

/** The first block, created by the server. */
export interface Root extends Restriction {
  /** ID of the cluster's key that signed it. */
  kid: string;
  /** User whose permissions are restricted; empty for anonymous requests while authentication is off. */
  sub: string;
  /** Identifies the token in audit logs. */
  jti: string;
  /** Time of creation, in seconds since 1970. */
  iat: number;
}

/** A token with a valid signature. */
export interface VerifiedToken {
  /** The first block, which the server created. */
  root: Root;
  /** All blocks, including the root. */
  restrictions: readonly Restriction[];
}

const MARK = "q1";
/** Longer tokens are refused, because each block costs a signature. */
export const TOKEN_CHARS_MAX = 4096;
const BLOCKS_MAX = 16;
/** Each has two random bits. */
const NONCE_CHARS = 24;
const BLOCK_DIGEST_CHARS = 16;
const RESTRICTIONS = new Set(["allow", "exp", "nbf", "act"]);
const ROOT_FIELDS = new Set(["allow", "exp", "nbf", "act", "kid", "sub", "jti", "iat"]);

/** Whether a text looks like a scoped token. */
export function isScopedToken(text: string): boolean {
  return text.startsWith(`${MARK}.`);
}

/** Rejects a new token that is too long to be accepted. @param chars a lower bound of its length @throws QuorateError badField */
export function checkTokenLength(chars: number): void {
  if (chars > TOKEN_CHARS_MAX)
    throw errBadField("allow", `allow: the token would be longer than ${TOKEN_CHARS_MAX} characters; use fewer entries, or names with *`);
}

/** @throws QuorateError badField */
export async function mintToken(key: TokenKey, root: Omit<Root, "kid">): Promise<string> {
  checkRestriction(root);
  const whole: Root = { ...root, kid: key.id };
  const block = encodeBlock(whole);
  const token = `${MARK}.${block}.${encodeBase64Url(await sign(secretsOf(key)[0]!, `${MARK}.${block}`))}`;
  checkTokenLength(token.length);
  return token;
}

/** Derives a narrower token, without a request. Each call returns a different one, which can be revoked by itself. @throws QuorateError badField for an invalid token or restriction */
export async function attenuate(token: string, restriction: Restriction): Promise<string> {
  refuseUnknown("attenuate", restriction, ["allow", "exp", "nbf", "act"]);
  checkRestriction(restriction);
  const { blocks, signature } = split(token);
  if (blocks.length === BLOCKS_MAX) throw errBadField("token", `token: must have fewer than ${BLOCKS_MAX} blocks to be narrowed further`);
  const block = encodeBlock(restriction, randomWhitespace());
  const narrower = `${MARK}.${[...blocks, block].join(".")}.${encodeBase64Url(await sign(signature, block))}`;
  if (narrower.length > TOKEN_CHARS_MAX) throw errBadField("token", `token: would be longer than ${TOKEN_CHARS_MAX} characters`);
  return narrower;
}

/**
 * Tells a derived token from its parent and siblings: `/DIGEST` for each block after the first. Empty for a token as it was issued.
 * @throws QuorateError badField
 */
export async function derivationOf(token: string): Promise<string> {
  const digests = await Promise.all(split(token).blocks.slice(1).map(sha256));
  return digests.map((digest) => `/${digest.slice(0, BLOCK_DIGEST_CHARS)}`).join("");
}

/** Reads a token, without checking its signature. @throws QuorateError badField */
export function readToken(token: string): VerifiedToken {
  const [first, ...rest] = split(token).blocks.map(decodeBlock);
  if (!isRoot(first) || !rest.every((block) => isRestriction(block, RESTRICTIONS)))
    throw errBadField("token", "token: must be a scoped token");
  return { root: first, restrictions: [first, ...rest] };
}

/** Verifies a token. @returns null if it was not signed with one of the keys, or has unknown fields, which might be restrictions */
export async function verifyToken(token: string, keyOf: (id: string) => TokenKey | undefined): Promise<VerifiedToken | null> {
  if (token.length > TOKEN_CHARS_MAX) return null;
  try {
    const { blocks, signature } = split(token);
    const read = readToken(token);
    const key = keyOf(read.root.kid);
    if (key === undefined || blocks.length > BLOCKS_MAX) return null;
    const texts = [`${MARK}.${blocks[0]}`, ...blocks.slice(1)];
    for (let secret of secretsOf(key)) {
      for (const text of texts.slice(0, -1)) secret = await sign(secret, text);
      if (await isSigned(secret, texts.at(-1)!, signature)) return read;
    }
    return null;
  } catch {
    return null; // malformed
  }
}

/** @throws QuorateError badField */
function checkRestriction(restriction: Restriction): void {
  const { exp, nbf, act, allow } = restriction;
  for (const [field, value] of Object.entries({ exp, nbf })) {
    if (value !== undefined && !Number.isSafeInteger(value))
      throw errBadField(field, `${field}: must be a whole number of seconds since 1970`);
  }
  if (act !== undefined && !isAllowedRequest(act)) throw errBadField("act", "act: must have a method and a path that begins with a slash");
  if (allow !== undefined && !isStringArray(allow)) throw errBadField("allow", "allow: must be a list of entries kind:name:verbs");
}

function split(token: string): { blocks: string[]; signature: Bytes } {
  const parts = typeof token === "string" ? token.split(".") : []; // it often comes from a variable that is not set
  const signature = decodeBase64Url(parts.at(-1) ?? "");
  if (parts[0] !== MARK || parts.length < 3 || signature?.length !== 32) throw errBadField("token", "token: must be a scoped token");
  return { blocks: parts.slice(1, -1), signature };
}

/**
 * Two holders with the same restriction must not get the same token, or either could revoke the other's. Members
 * refuse a block with an unknown field, but JSON may end with whitespace.
 */
function randomWhitespace(): string {
  // oxlint-disable-next-line no-restricted-properties -- the holder of a token calls `attenuate` without a client or a host
  return Array.from(crypto.getRandomValues(new Uint8Array(NONCE_CHARS)), (byte) => " \t\n\r"[byte % 4]).join("");
}

function encodeBlock(block: Restriction, nonce = ""): string {
  return encodeBase64Url(utf8Encode(JSON.stringify(block) + nonce));
}

function decodeBlock(text: string): unknown {
  const bytes = decodeBase64Url(text);
  if (bytes === undefined) throw errBadField("token", "token: must be a scoped token");
  try {
    return JSON.parse(utf8Decode(bytes));
  } catch {
    throw errBadField("token", "token: must be a scoped token");
  }
}

function isRestriction(block: unknown, fields: ReadonlySet<string>): block is Restriction {
  if (typeof block !== "object" || block === null || Object.keys(block).some((field) => !fields.has(field))) return false;
  const { allow, exp, nbf, act } = block as Record<string, unknown>;
  const isTime = (value: unknown): boolean => value === undefined || Number.isSafeInteger(value);
  return isTime(exp) && isTime(nbf) && (allow === undefined || isStringArray(allow)) && (act === undefined || isAllowedRequest(act));
}

function isRoot(block: unknown): block is Root {
  if (!isRestriction(block, ROOT_FIELDS)) return false;
  const { kid, sub, jti, iat } = block as Partial<Root>;
  return typeof kid === "string" && typeof sub === "string" && typeof jti === "string" && Number.isSafeInteger(iat);
}

function isStringArray(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every((one) => typeof one === "string");
}

function isAllowedRequest(value: unknown): value is AllowedRequest {
  const { method, path, ...rest } = (value ?? {}) as Record<string, unknown>;
  return typeof method === "string" && typeof path === "string" && path.startsWith("/") && Object.keys(rest).length === 0;
}

const HMAC = { name: "HMAC", hash: "SHA-256" } as const;

async function sign(secret: Bytes, text: string): Promise<Bytes> {
  const key = await crypto.subtle.importKey("raw", toUint8Array(secret), HMAC, false, ["sign"]);
  return fromUint8Array(new Uint8Array(await crypto.subtle.sign("HMAC", key, toUint8Array(text as Bytes))));
}

/** Verifies a signature in constant time. */
async function isSigned(secret: Bytes, text: string, signature: Bytes): Promise<boolean> {
  const key = await crypto.subtle.importKey("raw", toUint8Array(secret), HMAC, false, ["verify"]);
  return crypto.subtle.verify("HMAC", key, toUint8Array(signature), toUint8Array(text as Bytes));
}
