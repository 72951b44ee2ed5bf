/**
 * The receiving side of push delivery: checks that a request comes from the store, and decodes its message.
 *
 * Source: https://www.standardwebhooks.com, symmetric signatures (`v1`). They cover the ID, the timestamp and the body.
 */
import { decodeBase64 } from "../../core/bytes/base64.ts";
import { type Bytes, fromUint8Array } from "../../core/bytes/bytes.ts";
import { timingSafeEqual } from "../../core/bytes/hmac.ts";
import { QuorateError, errBadField } from "../../core/errors.ts";
import { type Duration, milliseconds, optionalMs } from "../../core/recipes/durations.ts";
import { acknowledgedBy } from "../../core/recipes/queues/queue-flight.ts";
import type { TxnRequest } from "../../core/store/command.ts";
import { platformHmac } from "./hmac.ts";
import { type HeaderReader, type NodeRequest, requestBody, requestHeaders } from "./request-parts.ts";
import type { Guard } from "../keys/txn.ts";
import { type Codec, text } from "../keys/values.ts";
import { refuseUnknown } from "../../core/recipes/unknown-options.ts";

const SECRET_PREFIX = "whsec_";
/** The store sends two during a rotation. */
const SIGNATURES_MAX = 8;

/** Options of `verifyDelivery`. */
export interface VerifyOptions {
  /** The target's secret, `whsec_…`. With several, any one may have signed the request. */
  secret: string | readonly string[];
  /** How far the time of the signature may be from now, which limits replays. Default 5 min. */
  tolerance?: Duration | undefined;
  /** Returns the current time, in milliseconds since 1970. Default: `Date.now`. */
  now?: (() => number) | undefined;
}

/**
 * A message that the store has pushed. A 2xx response acknowledges it. `txn.acknowledge(message)` does so in the same transaction as its
 * effects, which then happen once however often it is delivered.
 */
export interface PushedMessage<T> extends Guard {
  /** The decoded body. */
  readonly value: T;
  /** The same for all deliveries of the message, and unique across queues and stores. Use it to deduplicate effects in other systems. */
  readonly webhookId: string;
  /** ID of the message in its queue. */
  readonly id: string;
  /** Name of the queue. */
  readonly queue: string;
  /** Group with which the message was added, or null. */
  readonly group: string | null;
  /** Number of deliveries, including this one. */
  readonly deliveries: number;
  /** For the message of a schedule: the time for which it was scheduled, in ms since 1970. */
  readonly scheduledAt?: number | undefined;
  /** Identifies this delivery. It is the value for the header `Quorate-Ack`. */
  readonly receipt: string;
}

/**
 * Verifies a request that the store has pushed, and returns its message as text. Reads the body of the request.
 * @throws QuorateError `unauthenticated` if the request is not a valid delivery; `badField` if an option is invalid
 */
export function verifyDelivery(
  request: Request | NodeRequest,
  options: VerifyOptions & { codec?: undefined },
): Promise<PushedMessage<string>>;
/**
 * Verifies a request that the store has pushed, and returns its message with the type of the codec. Reads the body of the request.
 * @throws QuorateError `unauthenticated` if the request is not a valid delivery; `badValue` if the message has another type; `badField`
 */
export function verifyDelivery<T>(
  request: Request | NodeRequest,
  options: VerifyOptions & { codec: Pick<Codec<T>, "decode"> },
): Promise<PushedMessage<T>>;
export async function verifyDelivery(
  request: Request | NodeRequest,
  options: VerifyOptions & CodecOption,
): Promise<PushedMessage<unknown>> {
  checkVerifyOptions("verifyDelivery", options);
  return verifyParts(requestHeaders(request), () => requestBody(request), options);
}

/** Refuses unknown options, and a tolerance without a unit. @throws QuorateError `badField` */
export function checkVerifyOptions(call: string, options: Omit<VerifyOptions, "secret"> & CodecOption & { secret: unknown }): void {
  refuseUnknown(call, options, ["secret", "codec", "tolerance", "now"]);
  optionalMs(options.tolerance, "tolerance");
}

interface CodecOption {
  readonly codec?: Pick<Codec<unknown>, "decode"> | undefined;
}

/** Like `verifyDelivery`, for frameworks that keep the body themselves. @param readBody not called if the headers are invalid */
export async function verifyParts(
  headers: HeaderReader,
  readBody: () => Promise<ArrayBuffer>,
  { secret, tolerance = "5m", now = Date.now, codec = text }: VerifyOptions & CodecOption,
): Promise<PushedMessage<unknown>> {
  const keys = keysOf(secret);
  const toleranceMs = milliseconds(tolerance, "tolerance");
  const webhookId = required(headers, "webhook-id");
  const timestamp = required(headers, "webhook-timestamp");
  const signatures = signaturesIn(required(headers, "webhook-signature"));
  if (!/^\d{1,15}$/.test(timestamp)) throw errNotDelivery("webhook-timestamp must be a number of seconds");
  const offMs = Math.abs((await Promise.resolve(now())) - Number(timestamp) * 1_000);
  if (!(offMs <= toleranceMs)) throw errNotDelivery(`webhook-timestamp is ${Math.round(offMs / 1_000)} s from this machine's time`);
  const body = fromUint8Array(new Uint8Array(await readBody()));
  if (!(await isSigned(`${webhookId}.${timestamp}.${body}` as Bytes, keys, signatures)))
    throw errNotDelivery("webhook-signature does not match the secret");
  const scheduledAt = headers.get("quorate-scheduled-at");
  if (scheduledAt !== null) {
    const content = `${webhookId}.scheduled.${scheduledAt}` as Bytes;
    if (!(await isSigned(content, keys, signaturesIn(required(headers, "quorate-scheduled-signature")))))
      throw errNotDelivery("quorate-scheduled-signature does not match the secret");
  }
  const queue = decoded(headers, "quorate-queue");
  const receipt = required(headers, "quorate-receipt");
  return {
    webhookId,
    id: required(headers, "quorate-message"),
    queue,
    group: headers.has("quorate-group") ? decoded(headers, "quorate-group") : null,
    deliveries: Number(required(headers, "quorate-deliveries")),
    ...(scheduledAt !== null && { scheduledAt: Number(scheduledAt) }),
    receipt,
    value: await codec.decode(body),
    guard: (txn: TxnRequest) => acknowledgedBy(txn, queue, receipt),
  };
}

/** @throws QuorateError `badField`, which never quotes a secret */
function keysOf(secret: VerifyOptions["secret"]): Bytes[] {
  const secrets: readonly unknown[] = Array.isArray(secret) && secret.length > 0 ? secret : [secret];
  return secrets.map((one) => {
    // In JavaScript, a variable that is not set is undefined.
    const key = typeof one === "string" && one.startsWith(SECRET_PREFIX) && decodeBase64(one.slice(SECRET_PREFIX.length));
    if (!key) throw errBadField("secret", `secret must be ${SECRET_PREFIX} followed by base64${one ? "" : "; it is not set"}`);
    return key;
  });
}

/** Signatures of other versions are ignored, as the specification requires. */
function signaturesIn(header: string): Bytes[] {
  const found = header.split(" ").flatMap((one) => (one.startsWith("v1,") ? (decodeBase64(one.slice(3)) ?? []) : []));
  if (found.length > SIGNATURES_MAX) throw errNotDelivery(`webhook-signature has more than ${SIGNATURES_MAX} signatures`);
  return found;
}

async function isSigned(content: Bytes, keys: readonly Bytes[], signatures: readonly Bytes[]): Promise<boolean> {
  for (const key of keys) {
    const expected = await platformHmac(key)(content);
    if (signatures.some((signature) => timingSafeEqual(expected, signature))) return true;
  }
  return false;
}

function required(headers: HeaderReader, name: string): string {
  const value = headers.get(name);
  if (!value) throw errNotDelivery(`the header ${name} is missing`);
  return value;
}

function decoded(headers: HeaderReader, name: string): string {
  const value = required(headers, name);
  try {
    return decodeURIComponent(value);
  } catch {
    throw errNotDelivery(`${name} must be percent-encoded UTF-8`);
  }
}

function errNotDelivery(why: string): QuorateError {
  return new QuorateError("unauthenticated", "unauthenticated", `the request is not a valid delivery: ${why}`);
}
