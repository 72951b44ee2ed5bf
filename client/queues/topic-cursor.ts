/**
 * The value of a consumer's cursor as this client writes it. Servers read only the position and the writer's ID.
 *
 *     <position> at=<ms> <writer>                       after an acknowledgement
 *     <position> at=<ms> complete=<revision> <writer>   with a checkpoint
 *     <position> at=<ms> reset=<revision> <writer>      with a checkpoint after a reset
 */
import type { Bytes } from "../../core/bytes/bytes.ts";
import { type Cursor, positionIn } from "../../core/recipes/queues/topic.ts";
import type { KeyValue } from "../../core/store/command.ts";

/** A read that has found no event after the consumer's position. */
export interface Checkpoint {
  readonly revision: number;
  /** Whether events up to that revision may have been lost. */
  readonly hasGap: boolean;
}

export interface SavedCursor extends Cursor {
  /** The store's time at the acknowledgement, or just before the read of the checkpoint. undefined if other code has written the cursor. */
  readonly atMs: number | undefined;
  readonly checkpoint?: Checkpoint | undefined;
  /** Random ID of the reader that has saved the position. */
  readonly writer: string;
}

/** @param kv undefined: there is no cursor */
export function parseCursor(kv: KeyValue | undefined): SavedCursor {
  const [, atMs, kind, revision, writer = ""] = /^\d+ (?:at=(\d+) (?:(complete|reset)=(\d+) )?)?(.*)$/.exec(kv?.value ?? "") ?? [];
  return {
    after: positionIn(kv),
    modRevision: kv?.modRevision ?? 0,
    atMs: atMs === undefined ? undefined : Number(atMs),
    checkpoint: kind === undefined ? undefined : { revision: Number(revision), hasGap: kind === "reset" },
    writer,
  };
}

/**
 * Where a consumer continues in a store that has lost its data.
 * @param cursor as that store has it @param positionMax see `TopicAcks.stop`
 */
export function afterLoss(cursor: SavedCursor, positionMax = Infinity): SavedCursor {
  // An event is older than its acknowledgement, unless it belongs to the data that is lost.
  const limit = Math.min(positionMax, cursor.after);
  const after = limit < cursor.modRevision ? limit : 0;
  return after === cursor.after ? cursor : { ...cursor, after, checkpoint: undefined };
}

export function formatCursor({ after, checkpoint, writer }: Pick<SavedCursor, "after" | "checkpoint" | "writer">, atMs: number): Bytes {
  const note = checkpoint ? `${checkpoint.hasGap ? "reset" : "complete"}=${checkpoint.revision} ` : "";
  return `${after} at=${Math.floor(atMs)} ${note}${writer}` as Bytes;
}
