/** One attempt to push a message: its destination, its signed request, and what the response means. */
import { type Bytes, toUint8Array } from "../../../bytes/bytes.ts";
import { crc32 } from "../../../bytes/crc32.ts";
import { utf8Encode } from "../../../bytes/utf8.ts";
import type { Host } from "../../../recipes/client-port.ts";
import { segmentOf } from "../../../recipes/names.ts";
import type { Destination, OutboundResult } from "../../../recipes/push/outbound-port.ts";
import { isSuccess } from "../../../recipes/push/response.ts";
import { scheduledHeaders } from "../../../recipes/push/scheduled-time.ts";
import type { Signer } from "../../../recipes/push/signature.ts";
import { type TargetAccess, withQuery } from "../../../recipes/push/target-access.ts";
import type { TargetState } from "../../../recipes/push/target.ts";
import { type TargetSettings, fixedDestination } from "../../../recipes/push/target-settings.ts";
import { receiptIn } from "../../../recipes/queues/queue-flight.ts";
import { itemIn } from "../../../recipes/queues/queue-keys.ts";
import type { Message } from "../../../recipes/queues/queue-take.ts";
import { type Instance, type ServiceList, pickFrom } from "../../../recipes/registry/services.ts";
import type { StoreView } from "../../../store/store-view.ts";
import type { V1Services } from "../framework/services.ts";
import { isAddedAfterRestore } from "./restore-keys.ts";

export interface Attempt {
  readonly target: TargetState;
  readonly signer: Signer;
  readonly access: TargetAccess | undefined;
  readonly message: Message;
  /** The instances, if the target is a service. */
  readonly instances: ServiceList | undefined;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

export interface Failure {
  /**
   * `rejected`, `permanent` and `backpressure` are answers of the handler. `unreachable`: the message is not the cause. After `interrupted`
   * and `timeout`, the cause is unknown, and the handler may have run.
   */
  readonly kind: "rejected" | "permanent" | "backpressure" | "unreachable" | "interrupted" | "timeout";
  readonly error: string;
  readonly retryAfterMs?: number | undefined;
  /** Text from the receiver, which only managers of the queue may see. */
  readonly response?: string | undefined;
}

export interface AttemptResult {
  /** null: there was no complete response. */
  readonly status: number | null;
  /** undefined if the receiver has accepted the message. */
  readonly failure: Failure | undefined;
}

/** Statuses with which a proxy answers instead of the handler. Those from 520 are Cloudflare's. */
const GATEWAY_ERRORS: Readonly<Record<number, Failure["kind"]>> = {
  502: "interrupted",
  503: "unreachable",
  504: "timeout",
  520: "interrupted",
  521: "unreachable",
  522: "unreachable",
  523: "unreachable",
  524: "timeout",
  530: "unreachable",
};
const NO_CONNECTION = new Set(["ECONNREFUSED", "ENOTFOUND", "EAI_AGAIN", "EHOSTUNREACH", "ENETUNREACH", "ETIMEDOUT"]);

/** Sends a message. */
export async function attempt({ member, outbound, host, wallMs }: V1Services, options: Attempt): Promise<AttemptResult> {
  const { target, signer, access, message, instances, timeoutMs, signal } = options;
  const { body, group } = message;
  const settings = withQuery(target.settings, access?.query);
  const destination = fixedDestination(settings) ?? instanceDestination(host, settings, instances!);
  if (typeof destination === "string") return { status: null, failure: { kind: "unreachable", error: destination } };
  const id = webhookId(member.store, target, message);
  const timestamp = String(Math.floor(wallMs() / 1_000));
  const headers = {
    ...access?.headers,
    "content-type": target.settings.contentType ?? contentTypeOf(body),
    "webhook-id": id,
    "webhook-timestamp": timestamp,
    "webhook-signature": await signer.sign({ id, timestamp, body }, host.clockMs()),
    "quorate-queue": segmentOf(target.queue),
    "quorate-message": message.id,
    "quorate-deliveries": String(message.deliveries),
    "quorate-receipt": message.receipt!,
    ...(group !== null && { "quorate-group": percentEncoded(group) }),
    ...(await scheduledHeaders(signer, id, message.scheduledAt, host.clockMs())),
  };
  const result = await outbound!.send({ ...destination, headers, body, timeoutMs, signal });
  return { status: result.status, failure: classify(result, wallMs()) };
}

/**
 * After a restore, a message can have the number of another one in the original, or in a second restore of the same backup. The time at
 * which it was added tells them apart, and its body does so for two schedules that are due together.
 */
function webhookId(store: StoreView, { queue, nonce }: TargetState, message: Message): string {
  // The signed content is delimited by full stops, so the specification allows none in the ID.
  const id = `msg_${nonce}_${message.id.replace(".", "_")}`;
  if (!isAddedAfterRestore(store, message.id)) return id;
  const putAt = itemIn(receiptIn(queue, message.receipt!).key)!.putAt ?? 0;
  return `${id}_${putAt.toString(36)}_${crc32(toUint8Array(message.body)).toString(36)}`;
}

function classify(result: OutboundResult, wallMs: number): Failure | undefined {
  if (result.status === null) {
    const { error, isTimeout } = result;
    if (isTimeout) return { kind: "timeout", error: `${error}: raise the target's "timeout" if the handler needs longer` };
    return { kind: NO_CONNECTION.has(error) ? "unreachable" : "interrupted", error };
  }
  const { status, retry, retryAfter, excerpt } = result;
  if (isSuccess(status)) return undefined;
  const failure = { error: `HTTP ${status}`, response: excerpt, retryAfterMs: retryAfterMs(retryAfter, wallMs) };
  if (retry?.toLowerCase() === "never") return { ...failure, kind: "permanent" };
  const hasDelay = failure.retryAfterMs !== undefined;
  if (status === 429 || (status === 503 && hasDelay)) return { ...failure, kind: "backpressure" };
  return { ...failure, kind: hasDelay ? "rejected" : (GATEWAY_ERRORS[status] ?? "rejected") };
}

/** Unlike `encodeURIComponent`, this accepts any text. */
function percentEncoded(text: string): string {
  return utf8Encode(text).replace(/[^\w.!~*'()-]/g, (byte) => `%${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`);
}

/** @returns an error if there is none */
function instanceDestination(host: Host, { service, path }: TargetSettings, instances: ServiceList): Destination | string {
  const instance = pickFrom(host, instances, {});
  if (instance === undefined) return `the service ${service} has no healthy instance`;
  const url = urlOf(instance, path);
  return url === undefined ? `the instance ${instance.id} of the service ${service} has no http or https address` : { url };
}

/** The path is appended to that of an instance which was registered by its URL. */
function urlOf({ url, scheme = "http", address, port }: Instance, path: string | undefined): URL | undefined {
  const hostname = address.includes(":") && !address.startsWith("[") ? `[${address}]` : address;
  const text = url ?? `${scheme}://${hostname}${port === undefined ? "" : `:${port}`}`;
  const base = URL.canParse(text) ? new URL(text) : undefined;
  if (base?.protocol !== "http:" && base?.protocol !== "https:") return undefined;
  const joined = new URL(base.origin + (path === undefined ? base.pathname : base.pathname.replace(/\/$/, "") + path));
  // The URL of a function may have its access code in the query.
  joined.search = [base.search, joined.search].flatMap((query) => query.slice(1) || []).join("&");
  return joined;
}

const STRICT_UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

function contentTypeOf(body: Bytes): string {
  let type = "application/octet-stream";
  try {
    const text = /[\x80-\xff]/.test(body) ? STRICT_UTF8.decode(toUint8Array(body)) : body;
    type = "text/plain; charset=utf-8";
    JSON.parse(text);
    return "application/json";
  } catch {
    return type;
  }
}

/** Parses `Retry-After` (RFC 9110 section 10.2.3): seconds, or a date. @returns undefined if it is neither */
export function retryAfterMs(header: string | undefined, wallMs: number): number | undefined {
  const text = header?.trim() ?? "";
  if (/^\d+$/.test(text)) return Number(text) * 1_000;
  // All three formats begin with the day of the week and are in GMT, which that of asctime does not say.
  // oxlint-disable-next-line no-restricted-globals -- parses text, and reads no clock
  const atMs = /^[A-Z][a-z]{2}/.test(text) ? Date.parse(text.endsWith("GMT") ? text : `${text} GMT`) : Number.NaN;
  return Number.isNaN(atMs) ? undefined : Math.max(0, atMs - wallMs);
}
