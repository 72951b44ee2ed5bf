/**
 * Request deduplication. The transaction of a request with an `Idempotency-Key` also writes a dedup record, under a key that must not exist
 * yet. A retry finds this record, whose revision is that of the transaction. A different request with the same key is rejected, because the
 * stored result does not apply to it.
 *
 *     /quorate/dedup/<kind>/<name>/<sha256 of the Idempotency-Key> = <digest of the request, 16 digits> + <result>
 *
 * A member keeps the records of its callers apart: see core/api/v1/idempotency/caller-records.ts.
 */
import { type Bytes, EMPTY } from "../bytes/bytes.ts";
import { sha256 } from "../bytes/digest.ts";
import { errBadField, errKeyReused } from "../errors.ts";
import type { Compare, LeaseId } from "../store/command.ts";
import type { RecipeContext } from "./client-port.ts";
import type { DedupLayout, DedupParts } from "./dedup-parts.ts";
import { prefixOf } from "./names.ts";
import { REQUEST_ID_PREFIX } from "./request-id.ts";
import { createdAt, oneKey, putOp, rangeOp, recordOps } from "./requests.ts";
import { ONE_DAY_LEASE, type SharedLease, withSharedLease } from "./session/shared-lease.ts";

export type { DedupParts, DedupRecord } from "./dedup-parts.ts";

/** Prefix of all dedup records. */
export const DEDUP_PREFIX = "/quorate/dedup/" as Bytes;
/** Request IDs need dedup records only at stores that cannot record replies yet. The family is part of lease IDs. */
const REQUEST_ID_RETENTION: SharedLease = { family: 255, sliceMs: 60_000, keepMs: 600_000 };
const KEY_CHARS_MAX = 256;
const DIGEST_CHARS = 16;

/** A request that may be repeated. */
export interface DedupRequest {
  readonly kind: string;
  readonly name: string;
  readonly key: string | undefined;
  /** Everything that the result depends on, to be encoded as JSON. Byte strings become text. */
  readonly request: readonly unknown[];
  readonly signal?: AbortSignal | undefined;
}

const NO_DEDUP: Omit<DedupParts, "record"> = { compare: [], reads: [], recorded: () => undefined };

/**
 * Calls `operation` with the parts to add to its transaction. Without an `Idempotency-Key` they are empty, except for the record
 * of a request ID (`RequestRecorder`).
 * @throws QuorateError `badField`; `keyReused`; what `operation` throws
 */
export async function deduplicate<T>(
  context: RecipeContext,
  { kind, name, key, request, signal }: DedupRequest,
  operation: (parts: DedupParts) => Promise<T>,
): Promise<T> {
  if (key === undefined) return operation({ ...NO_DEDUP, record: (result) => recordOps(context, result) });
  if (key.length < 1 || key.length > KEY_CHARS_MAX) {
    throw errBadField("idempotency-key", `idempotency-key: must have 1 to ${KEY_CHARS_MAX} characters; it has ${key.length}`);
  }
  const recordKey = (prefixOf(`dedup/${kind}`, name) + (await sha256(key))) as Bytes;
  const digest = (await sha256(JSON.stringify(request))).slice(0, DIGEST_CHARS);
  const retention = key.startsWith(REQUEST_ID_PREFIX) ? REQUEST_ID_RETENTION : ONE_DAY_LEASE;
  const layout = context.dedup ?? singleRecord;
  const runWithLease = (lease: LeaseId): Promise<T> => layout(recordKey, (at) => partsOf(at, digest, lease), operation);
  return withSharedLease(context, retention, runWithLease, { signal });
}

/** The default layout: one record, which all callers share. */
export const singleRecord: DedupLayout = (key, partsAt, operation) => operation(partsAt(key));

/** Whether a comparison is the check that a dedup record does not exist yet. */
export function checksDedupRecord({ key }: Compare): boolean {
  return key.startsWith(DEDUP_PREFIX);
}

/** The parts for the record at `key`. @param digest of the request */
function partsOf(key: Bytes, digest: string, lease: LeaseId): DedupParts {
  return {
    compare: [createdAt(key, 0)],
    record: (result = EMPTY) => [putOp(key, (digest + result) as Bytes, lease)],
    reads: [rangeOp(oneKey(key))],
    recorded: ([kv]) => {
      if (kv === undefined) return undefined;
      if (!kv.value.startsWith(digest)) throw errKeyReused();
      return { revision: kv.createRevision, result: kv.value.slice(DIGEST_CHARS) as Bytes };
    },
  };
}
