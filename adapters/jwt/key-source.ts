/**
 * Loads an issuer's keys from a file, a URL, or the URL in its discovery document (OpenID Connect Discovery 1.0, section 4). Responses have
 * a timeout and a size limit, and redirects are not followed.
 */
import { isKeyUrl } from "./key-url.ts";

const TIMEOUT_MS = 5_000;
/** Issuers publish a few keys of about 500 bytes. */
const BYTES_MAX = 256 * 1024;
/** Keys have a type of their own (RFC 7517, section 8.5). The API server of Kubernetes serves them in no other. */
const ACCEPT = "application/json, application/jwk-set+json";

/** Reads the text of a file. Rejects with an error that names it. */
export type ReadText = (path: string) => Promise<string>;

/** @param location path or URL of the keys; undefined to use the issuer's discovery document */
export function keySource(issuer: string, location: string | undefined, readText: ReadText): () => Promise<unknown> {
  if (location === undefined) return async () => getJson(await keysUrlOf(issuer));
  if (/^https?:/i.test(location)) return () => getJson(location);
  return async () => {
    const text = await readText(location);
    try {
      return JSON.parse(text) as unknown;
    } catch (error) {
      throw new Error(`${location} is not valid JSON: ${(error as Error).message}`, { cause: error });
    }
  };
}

async function keysUrlOf(issuer: string): Promise<string> {
  const url = `${issuer.replace(/\/$/, "")}/.well-known/openid-configuration`;
  const { issuer: named, jwks_uri: keysUrl } = ((await getJson(url)) ?? {}) as Readonly<Record<string, unknown>>;
  if (named !== issuer) throw new Error(`${url} describes another issuer: ${JSON.stringify(named)}`);
  if (typeof keysUrl !== "string" || !isKeyUrl(keysUrl)) throw new Error(`${url} has no usable jwks_uri: ${JSON.stringify(keysUrl)}`);
  return keysUrl;
}

async function getJson(url: string): Promise<unknown> {
  const reply = await fetch(url, {
    redirect: "manual", // Workers do not support "error"
    signal: AbortSignal.timeout(TIMEOUT_MS),
    headers: { accept: ACCEPT, "user-agent": "quorate" },
  });
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of reply.body ?? []) {
    bytes += chunk.length;
    if (bytes > BYTES_MAX) throw new Error(`${url} sends more than ${BYTES_MAX} bytes`);
    chunks.push(chunk);
  }
  if (!reply.ok) throw new Error(`${url} answers with HTTP ${reply.status}`);
  return JSON.parse(Buffer.concat(chunks).toString()) as unknown;
}
