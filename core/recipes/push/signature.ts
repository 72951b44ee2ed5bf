/** Secrets and signatures of the Standard Webhooks specification (https://www.standardwebhooks.com), in its symmetric scheme `v1`. */
import { decodeBase64, encodeBase64 } from "../../bytes/base64.ts";
import { type Bytes, fromUint8Array, toUint8Array } from "../../bytes/bytes.ts";
import { errBadField } from "../../errors.ts";
import type { Host } from "../client-port.ts";

const PREFIX = "whsec_";
/** The sizes that the specification allows. */
const [SECRET_BYTES_MIN, SECRET_BYTES_MAX] = [24, 64];

export interface Secrets {
  readonly secret: string;
  /** The secret before the last rotation, which also signs until this time of the store's clock. */
  readonly previous?: { readonly secret: string; readonly untilMs: number } | undefined;
}

export function newSecret(host: Host): string {
  return PREFIX + encodeBase64(fromUint8Array(host.randomBytes(32)));
}

function bytesOf(secret: unknown): Bytes | undefined {
  const bytes = typeof secret === "string" && secret.startsWith(PREFIX) ? decodeBase64(secret.slice(PREFIX.length)) : undefined;
  return bytes !== undefined && bytes.length >= SECRET_BYTES_MIN && bytes.length <= SECRET_BYTES_MAX ? bytes : undefined;
}

export const isSecret = (secret: unknown): secret is string => bytesOf(secret) !== undefined;

/** @throws QuorateError `badField`, without the secret in its message */
export function checkSecret(secret: string): void {
  if (!isSecret(secret))
    throw errBadField("secret", `secret: must be ${PREFIX} followed by ${SECRET_BYTES_MIN} to ${SECRET_BYTES_MAX} bytes in base64`);
}

/** Signs the requests of one target. */
export class Signer {
  readonly #secrets: Secrets;
  #keys: Promise<CryptoKey[]> | undefined;

  /** @param secrets must be valid */
  constructor(secrets: Secrets) {
    this.#secrets = secrets;
  }

  /** Returns the header `webhook-signature`. @param nowMs by the store's clock */
  async sign({ id, timestamp, body }: { id: string; timestamp: string; body: Bytes }, nowMs: number): Promise<string> {
    const { secret, previous } = this.#secrets;
    const keys = await (this.#keys ??= Promise.all([secret, ...(previous ? [previous.secret] : [])].map(importSecret)));
    const content = toUint8Array(`${id}.${timestamp}.${body}` as Bytes);
    const valid = previous !== undefined && nowMs < previous.untilMs ? keys : keys.slice(0, 1);
    const signatures = await Promise.all(valid.map((key) => crypto.subtle.sign("HMAC", key, content)));
    return signatures.map((one) => `v1,${encodeBase64(fromUint8Array(new Uint8Array(one)))}`).join(" ");
  }
}

function importSecret(secret: string): Promise<CryptoKey> {
  return crypto.subtle.importKey("raw", toUint8Array(bytesOf(secret)!), { name: "HMAC", hash: "SHA-256" }, false, ["sign"]);
}
