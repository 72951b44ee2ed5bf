/**
 * Conditions that a write carries in its headers, translated to comparisons of its transaction: `If-Match` and `If-None-Match` (RFC 9110
 * section 13.1), `Quorate-Guard` from the holder of a lock, and `Quorate-Ack` from the consumer of a message, which acknowledges the
 * message in the same transaction.
 */
import * as z from "zod";
import { type Bytes, EMPTY } from "../../../bytes/bytes.ts";
import { QuorateError, errBadField, errPreconditionFailed, errReceiptExpired, errStaleHolder, isQuorateError } from "../../../errors.ts";
import { acknowledging, inFlight, isOver } from "../../../recipes/queues/queue-flight.ts";
import { createdAt, modifiedAt, oneKey, rangeOp } from "../../../recipes/requests.ts";
import type { Compare, Operation, OperationResult } from "../../../store/command.ts";
import { decodeBytes } from "./percent.ts";

/** Key writes are deduplicated by the session table (docs/internals/decisions.md), recipe writes by their own records. */
export const idempotencyKey = z
  .string()
  .optional()
  .describe(
    "Makes the request safe to repeat, for an hour (keys, transactions) or a day (recipes). A different request with the key is refused (422).",
  );

/** Headers of the writes of a key. Other operations declare those that they apply. */
export const conditionHeaders = z.object({
  "if-match": z
    .string()
    .optional()
    .describe('Write only if the last change was at this revision, such as `"17"`, or if the key exists (`*`).'),
  "if-none-match": z.string().optional().describe("With `*`, write only if the key does not exist."),
  "quorate-guard": z
    .string()
    .optional()
    .describe(
      "`guard` of a lock or another hold: `<key>@<fence>`, with the key percent-encoded. Once that is lost, the write is refused (409, stale_holder).",
    ),
  "idempotency-key": idempotencyKey,
  "quorate-ack": z
    .string()
    .optional()
    .describe("Receipt of a message, which is acknowledged together with the write, or neither happens (409, receipt_expired)."),
});
export type ConditionHeaders = z.output<typeof conditionHeaders>;

/** One condition: its comparison, operations to run together with the write, and the error if it is not met. */
interface Condition {
  readonly compare: Compare;
  readonly beside?: readonly Operation[];
  /** @param kv the key as it is now, with revisions of 0 if it does not exist */
  readonly failed: (kv: { readonly createRevision: number; readonly modRevision: number }) => QuorateError | undefined;
}

export interface Conditions {
  readonly compares: readonly Compare[];
  /** Operations to run together with the write. */
  readonly beside: readonly Operation[];
  /** Reads to run if the comparisons fail, to find out which condition was not met. */
  readonly failureReads: readonly Operation[];
  /** The error for the condition that was not met. @param results of `failureReads` */
  errorFor(results: readonly OperationResult[]): QuorateError;
}

/**
 * Reads the conditions of a write.
 * @param key the key that is written, which `If-Match` refers to
 * @param clockMs returns the store's timestamp, which decides whether a receipt is valid
 * @throws QuorateError badField
 */
export function conditionsOf(headers: ConditionHeaders, key: Bytes, clockMs: () => number): Conditions {
  const isUnconditional =
    (headers["if-match"] ?? headers["if-none-match"] ?? headers["quorate-guard"] ?? headers["quorate-ack"]) === undefined;
  return isUnconditional ? NONE : combine([...matches(headers, key), ...guards(headers), ...acks(headers, clockMs)]);
}

const NONE = combine([]);

function combine(all: readonly Condition[]): Conditions {
  return {
    compares: all.map(({ compare }) => compare),
    beside: all.flatMap(({ beside }) => beside ?? []),
    failureReads: all.map(({ compare }) => rangeOp({ key: compare.key, end: compare.end }, { keysOnly: true })),
    errorFor: (results) => {
      for (const [at, { failed }] of all.entries()) {
        const result = results[at];
        const kv = result?.op === "range" ? result.kvs[0] : undefined;
        const error = failed(kv ?? { createRevision: 0, modRevision: 0 });
        if (error !== undefined) return error;
      }
      // The comparisons failed, but every condition is met according to the reads. Both run at one revision, so this is not expected.
      return errPreconditionFailed("a condition of the request is not met", 0);
    },
  };
}

function matches(headers: ConditionHeaders, key: Bytes): Condition[] {
  const found: Condition[] = [];
  const match = headers["if-match"];
  if (match !== undefined) {
    const revision = revisionIn(match, "if-match");
    found.push({
      compare: revision === null ? { ...oneKey(key), target: "create", operator: "greater", value: 0 } : modifiedAt(key, revision),
      failed: ({ modRevision }) =>
        (revision === null ? modRevision > 0 : modRevision === revision)
          ? undefined
          : errPreconditionFailed(modRevision === 0 ? "the key does not exist" : "the key has been changed", modRevision),
    });
  }
  const none = headers["if-none-match"];
  if (none !== undefined) {
    if (none.trim() !== "*") throw errBadField("if-none-match", "if-none-match: must be * for a write");
    found.push({
      compare: createdAt(key, 0),
      failed: ({ modRevision }) => (modRevision === 0 ? undefined : errPreconditionFailed("the key already exists", modRevision)),
    });
  }
  return found;
}

function guards(headers: ConditionHeaders): Condition[] {
  const text = headers["quorate-guard"];
  if (text === undefined) return [];
  const { key, revision } = keyAt(text, "quorate-guard");
  return [
    {
      compare: createdAt(key, revision),
      failed: ({ createRevision }) => (createRevision === revision ? undefined : errStaleHolder()),
    },
  ];
}

function acks(headers: ConditionHeaders, clockMs: () => number): Condition[] {
  const text = headers["quorate-ack"];
  if (text === undefined) return [];
  const { key, revision } = keyAt(text, "quorate-ack");
  if (!/^\/quorate\/queues\/[^/]+\/f\//.test(key))
    throw errBadField("quorate-ack", "quorate-ack: must be the receipt of a message that you took from a queue");
  const nowMs = clockMs();
  return [
    {
      compare: inFlight(key, revision, nowMs),
      beside: acknowledging(key),
      failed: ({ modRevision }) => (modRevision === revision && !isOver(key, nowMs) ? undefined : errReceiptExpired()),
    },
  ];
}

/** Parses `<key>@<revision>`, with the key percent-encoded. */
function keyAt(text: string, field: string): { key: Bytes; revision: number } {
  if (text.includes(", ")) throw errBadField(field, `${field}: must be given only once`);
  const at = text.lastIndexOf("@");
  const revision = Number(text.slice(at + 1));
  const key = at < 0 ? EMPTY : decodeBytes(text.slice(0, at), field);
  if (key === EMPTY || !Number.isSafeInteger(revision) || revision < 1)
    throw errBadField(field, `${field}: must have the form <key>@<revision>`);
  return { key, revision };
}

/** Undoes what proxies do to the ETags of replies that they compress: nginx marks them as weak, and Caddy and Apache append the encoding. */
export const originalEtag = (etag: string): string => etag.replace(/^W\/|-(?:gzip|zstd|br|deflate)(?=")/g, "");

/**
 * Parses `If-None-Match` of a read (RFC 9110 section 13.1.2). The result says whether the client's copy is of the given revision. ETags of
 * other servers never match.
 */
export function matcherOf(etags: string): (revision: number) => boolean {
  if (etags.trim() === "*") return () => true;
  const known = new Set([...originalEtag(etags).matchAll(/"(\d{1,16})"/g)].map(([, digits]) => Number(digits)));
  return (revision) => known.has(revision);
}

/** The revision in an ETag. Refuses `*`, for resources that count as 0 when they do not exist. @throws QuorateError badField */
export function etagIn(etag: string): number {
  const revision = revisionIn(etag, "if-match");
  if (revision === null)
    throw errBadField("if-match", 'if-match: must be an ETag from an earlier reply, such as "17"; * is not supported here');
  return revision;
}

/** Runs an operation with `If-Match`. A `conflict` of the recipe then means that the precondition failed, and is reported as 412. */
export async function ifMatching<T>(match: string | undefined, run: (revision: number | undefined) => Promise<T>): Promise<T> {
  if (match === undefined) return run(undefined);
  try {
    return await run(etagIn(match));
  } catch (error) {
    if (!isQuorateError(error) || error.reason !== "conflict") throw error;
    throw new QuorateError("failedPrecondition", "preconditionFailed", error.message, error.details);
  }
}

/** The revision in an ETag. @returns null for `*` @throws QuorateError badField */
export function revisionIn(etag: string, field: string): number | null {
  const text = originalEtag(etag.trim());
  if (text === "*") return null;
  const [, digits] = /^"?(\d{1,16})"?$/.exec(text) ?? [];
  if (digits === undefined) throw errBadField(field, `${field}: must be an ETag from an earlier reply, such as "17", or *`);
  return Number(digits);
}
