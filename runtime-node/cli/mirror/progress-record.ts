/**
 * The progress of a mirror. It is stored in the destination, in the same transactions as the mirrored keys, so the two always match,
 * however the mirror ends.
 *
 *     /quorate/mirror/<destination prefix, percent-encoded> = JSON
 */
import * as z from "zod";
import { type Bytes, ascii } from "../../../core/bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../../../core/bytes/utf8.ts";
import { foundAt, keysUnder, modifiedAt, oneKey, putOp, rangeOp, readOf, txnOf } from "../../../core/recipes/requests.ts";
import type { Operation } from "../../../core/store/command.ts";
import { isReason } from "../../../core/errors.ts";
import { CommandError, EXIT } from "../../exit-codes.ts";
import { RECORDS, type Side } from "./side.ts";

const record = z.object({
  /** `Side.id` of the source. */
  source: z.string().nullable(),
  prefix: z.string(),
  destPrefix: z.string(),
  /** `copying`: comparing all keys; `following`: copying changes; `cut`: the cut-over is complete. */
  phase: z.enum(["copying", "following", "cut"]),
  /** Revision of the source up to which the destination is complete, or will be after copying. */
  revision: z.int(),
  /** Identifies the run of the mirror that wrote the record, and counts its records. */
  writer: z.string(),
  count: z.int(),
});

export type MirrorRecord = z.infer<typeof record>;

export class ProgressRecord {
  readonly #side: Side;
  readonly #key: Bytes;
  readonly #writer: string;
  #seen = 0;
  #last: MirrorRecord | null = null;

  constructor(side: Side, destPrefix: string) {
    this.#side = side;
    this.#key = ascii(RECORDS + encodeURIComponent(destPrefix));
    this.#writer = Buffer.from(side.context.host.randomBytes(8)).toString("hex");
  }

  get last(): MirrorRecord | null {
    return this.#last;
  }

  /** Reads the record. @throws CommandError if another program has written it */
  async load(signal: AbortSignal): Promise<MirrorRecord | null> {
    const { kvs } = await this.#side.read(readOf(oneKey(this.#key)), signal);
    this.#seen = kvs[0]?.modRevision ?? 0;
    return (this.#last = kvs[0] === undefined ? null : recordIn(kvs[0].value));
  }

  /** Applies operations and updates the record in one transaction. @throws CommandError if another mirror writes to the same destination */
  async write(
    operations: readonly Operation[],
    next: Omit<MirrorRecord, "writer" | "count">,
    signal: AbortSignal | undefined,
  ): Promise<number> {
    const { store } = this.#side.context;
    const count = (this.#last?.count ?? 0) + 1;
    const written: MirrorRecord = { ...next, writer: this.#writer, count };
    const value = utf8Encode(JSON.stringify(written));
    const readOp = rangeOp(oneKey(this.#key));
    const request = txnOf([modifiedAt(this.#key, this.#seen)], [...operations, putOp(this.#key, value)], [readOp]);
    const result = await this.#side
      .retry(() => store.txn(request, { signal }), signal)
      .catch((error: unknown) => {
        throw isReason(error, "requestTooLarge") ? errTooLarge(operations) : error;
      });
    const [stored] = foundAt(result, 0);
    // An earlier attempt may have succeeded without a response.
    const isDone = result.succeeded || stored?.value === value;
    if (!isDone)
      throw new CommandError(
        "another mirror writes to this destination, or its progress record was deleted. Stop a running mirror before the cut-over, and see --status",
        EXIT.failed,
      );
    this.#seen = result.succeeded ? result.revision : stored!.modRevision;
    this.#last = written;
    return result.revision;
  }
}

function errTooLarge(operations: readonly Operation[]): CommandError {
  const [largest] = operations.filter((one) => one.op === "put").toSorted((a, b) => b.value.length - a.value.length);
  const which = largest === undefined ? "" : `, which has ${largest.value.length} bytes for ${JSON.stringify(utf8Decode(largest.key))}`;
  return new CommandError(`a write is too large for the destination${which}: raise its --max-request-bytes`, EXIT.failed);
}

/** Reads the records of all mirrors in a store. */
export async function recordsAt(side: Side): Promise<MirrorRecord[]> {
  const all = await side.all(keysUnder(RECORDS), undefined);
  return all.filter(({ key }) => !key.startsWith(`${RECORDS}?`)).map(({ value }) => recordIn(value));
}

function recordIn(value: Bytes): MirrorRecord {
  try {
    return record.parse(JSON.parse(utf8Decode(value)));
  } catch {
    throw new CommandError(`the progress record below ${RECORDS} was written by another program or version`, EXIT.failed);
  }
}
