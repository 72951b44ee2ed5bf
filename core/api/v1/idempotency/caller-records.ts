/**
 * Keeps the dedup records of different callers apart (core/recipes/dedup.ts), so that one caller's idempotency key never suppresses the
 * request of another.
 *
 *     <record>             the shared record, which clients that run recipes and releases before 0.3 use
 *     <record>/<sender>    the record of one caller, with the same value
 *
 * The first caller with a key writes both in one transaction, so that its retry is recognised wherever it runs. Later callers write only
 * their own. A shared record without a caller's record of the same revision has an unknown owner, and counts for all callers.
 */
import { type Bytes, prefixEnd } from "../../../bytes/bytes.ts";
import { sha256 } from "../../../bytes/digest.ts";
import { errKeyReused } from "../../../errors.ts";
import type { DedupLayout, DedupParts } from "../../../recipes/dedup-parts.ts";
import { rangeOp } from "../../../recipes/requests.ts";
import type { Caller } from "../../auth/caller.ts";
import { senderOf } from "./idempotency-key.ts";

const SENDER_CHARS = 32;

/** The layout of a caller's records. */
export async function recordsOfCaller(caller: Caller): Promise<DedupLayout> {
  const sender = (await sha256(senderOf(caller))).slice(0, SENDER_CHARS);
  return async (key, partsAt, operation) => {
    const ownKey = `${key}/${sender}` as Bytes;
    const [shared, own] = [partsAt(key), partsAt(ownKey)];
    let isTakenByOther = false;
    const both: DedupParts = {
      compare: [...shared.compare, ...own.compare],
      record: (result) => [...shared.record(result), ...own.record(result)],
      reads: [rangeOp({ key, end: prefixEnd(key) })],
      recorded: (found) => {
        const mine = found.find((kv) => kv.key === ownKey);
        if (mine !== undefined) return own.recorded([mine]);
        const [first, ...others] = found;
        if (first === undefined) return undefined;
        if (first.key === key && others.every((kv) => kv.createRevision !== first.createRevision)) return shared.recorded([first]);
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
