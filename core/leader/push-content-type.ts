/**
 * The `Content-Type` of a request to a target.
 *
 * A form can send `text/plain`, or no type, so the CSRF checks of frameworks such as SvelteKit refuse both with 403. Jobs are therefore never
 * sent that way. Other receivers may select their body parser by type, and have always got text as `text/plain`. They still do, and a request
 * that is refused for its type is repeated with the other one.
 */
import { type Bytes, toUint8Array } from "../bytes/bytes.ts";
import type { TargetSettings } from "../recipes/push/target-settings.ts";

const BYTES = "application/octet-stream";
const TEXT = "text/plain; charset=utf-8";
const STRICT_UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export interface ContentTypes {
  readonly first: string;
  /** The type with which to repeat the request after a response with this status. */
  readonly fallback?: { readonly status: number; readonly type: string };
}

/** Chooses the types for a body. */
export function contentTypesOf({ contentType, protocol }: Pick<TargetSettings, "contentType" | "protocol">, body: Bytes): ContentTypes {
  if (contentType !== undefined) return { first: contentType };
  const kind = kindOf(body);
  if (kind === "json") return { first: "application/json" };
  if (kind === "bytes" || protocol !== undefined) return { first: BYTES };
  // An empty body needs no parser, but Fastify refuses a type for which it has none.
  if (body === "") return { first: BYTES, fallback: { status: 415, type: TEXT } };
  return { first: TEXT, fallback: { status: 403, type: BYTES } };
}

function kindOf(body: Bytes): "json" | "text" | "bytes" {
  let kind: "text" | "bytes" = "bytes";
  try {
    const text = /[\x80-\xff]/.test(body) ? STRICT_UTF8.decode(toUint8Array(body)) : body;
    kind = "text";
    JSON.parse(text);
    return "json";
  } catch {
    return kind;
  }
}
