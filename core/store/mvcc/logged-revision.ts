/** The changes of one revision, as stored in the log. */
import type { V2Note } from "../v2-tree/v2-command.ts";
import { type LoggedNote, loggedNote } from "./logged-note.ts";
import type { VersionRef } from "./version-block.ts";
import type { VersionBlocks } from "./version-blocks.ts";

/** A revision that cannot be represented by a single version. */
export class LoggedRevision {
  /** The new version of each changed key, in the order in which they were written. */
  readonly refs: VersionRef[];
  readonly note: LoggedNote | null;
  /**
   * Whether a key was both written and deleted in this revision. Its `version` then does not show whether the key was created or deleted.
   */
  readonly hasRewrites: boolean;

  /** @param refs not copied, and updated when versions move */
  constructor(refs: VersionRef[], note: LoggedNote | null, hasRewrites: boolean) {
    this.refs = refs;
    this.note = note;
    this.hasRewrites = hasRewrites;
  }
}

/** A revision that wrote a single key once and has no note is represented by the ref of that version. */
export type LogEntry = VersionRef | LoggedRevision;

/** Creates the log entry of a revision. @param refs not copied */
export function entryOf(refs: VersionRef[], note: V2Note | null, hasRewrites: boolean, blocks: VersionBlocks): LogEntry {
  if (refs.length === 1 && note === null && !hasRewrites) return refs[0]!;
  return new LoggedRevision(refs, note === null ? null : loggedNote(note, refs, blocks), hasRewrites);
}

export const refsOf = (entry: LogEntry): readonly VersionRef[] => (entry instanceof LoggedRevision ? entry.refs : [entry]);

/** The note of a revision that is not compacted. */
export function noteOf(entry: LogEntry, blocks: VersionBlocks): V2Note | null {
  return entry instanceof LoggedRevision && entry.note !== null ? entry.note.read(entry.refs, blocks) : null;
}
