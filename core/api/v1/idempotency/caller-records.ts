/**
 * Keeps the dedup records of different callers apart (core/recipes/dedup.ts), so that one caller's idempotency key never suppresses the
 * request of another.
 *
 *     <record>             the shared record, which clients that run recipes use
 *     <record>/<sender>    the record of one caller, with the same value
 *
 * The first caller with a key writes the shared record, so that its retry is recognised wherever it runs. Later callers write their own.
 * The shared record names its owner in its content type, `by/<start of the sender>`. Releases before 0.10 have stored the owner's
 * record in the same revision instead. A shared record with neither has an unknown owner, and counts for all callers.
 */
import { type Bytes, prefixEnd } from "../../../bytes/bytes.ts";
import { sha256 } from "../../../bytes/digest.ts";
import { errKeyReused } from "../../../errors.ts";
import type { DedupLayout, DedupParts } from "../../../recipes/dedup-parts.ts";
import { rangeOp } from "../../../recipes/requests.ts";
import type { Operation } from "../../../store/command.ts";
import type { Caller } from "../../../access/caller.ts";
import { senderOf } from "./idempotency-key.ts";

const SENDER_CHARS = 32;
const OWNER_PREFIX = "by/";
const OWNER_CHARS = 16;

/** The layout of a caller's records. */
export async function recordsOfCaller(caller: Caller): Promise<DedupLayout> {
  const sender = (await sha256(senderOf(caller))).slice(0, SENDER_CHARS);
  const owner = (OWNER_PREFIX + sender.slice(0, OWNER_CHARS)) as Bytes;
  const withOwner = (write: Operation): Operation => (write.op === "put" ? { ...write, contentType: owner } : write);
  return async (key, partsAt, operation) => {
    const ownKey = `${key}/${sender}` as Bytes;
    const [shared, own] = [partsAt(key), partsAt(ownKey)];
    let isTakenByOther = false;
    const both: DedupParts = {
      compare: [...shared.compare, ...own.compare],
      record: (result) => shared.record(result).map(withOwner),
      reads: [rangeOp({ key, end: prefixEnd(key) })],
      recorded: (found) => {
        const mine = found.find((kv) => kv.key === ownKey);
        if (mine !== undefined) return own.recorded([mine]);
        const [first, ...others] = found;
        if (first === undefined) return undefined;
        const isNamed = first.contentType?.startsWith(OWNER_PREFIX) === true;
        const hasOwner = isNamed || others.some((kv) => kv.createRevision === first.createRevision);
        if (first.key === key && (!hasOwner || first.contentType === owner)) return shared.recorded([first]);
        isTakenByOther = true;
        throw errKeyReused();
      },
    };
    try {
      return await operation(both);
    } catch (error) {
      if (!isTakenByOther) throw error;
      return operation(own); // nothing has been written
    }
  };
}
