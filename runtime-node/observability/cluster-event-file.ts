/**
 * Persists the cluster event log in the data directory, as JSON lines. Deleting the file, or failing to write it, loses only these events.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { appendFile } from "node:fs/promises";
import { join } from "node:path";
import { CLUSTER_EVENTS_MAX, type ClusterEvent } from "../../core/api/v1/history/cluster-event-log.ts";
import { inheritOwner } from "../member-files.ts";

const NAME = "notes.jsonl";

export class NotesFile {
  readonly #path: string;
  /** Resolves when all earlier events are written. */
  #written: Promise<unknown> = Promise.resolve();
  /** Number of lines in the file. */
  #lines: number;
  /** Events from before the restart, oldest first. */
  readonly earlier: readonly ClusterEvent[];

  /** @param directory the data directory */
  constructor(directory: string) {
    this.#path = join(directory, NAME);
    this.earlier = notesIn(this.#path).slice(-CLUSTER_EVENTS_MAX);
    this.#lines = this.earlier.length;
    rewrite(this.#path, this.earlier);
  }

  /** @param all the events to retain if the file is too long */
  append(note: ClusterEvent, all: readonly ClusterEvent[]): void {
    this.#written = this.#written.then(async () => {
      if (++this.#lines > 2 * CLUSTER_EVENTS_MAX) {
        rewrite(this.#path, all);
        this.#lines = all.length;
      } else await appendFile(this.#path, lineOf(note)).catch(() => {});
    });
  }

  /** Resolves when all events are written. */
  async close(): Promise<void> {
    await this.#written;
  }
}

const lineOf = (note: ClusterEvent): string => `${JSON.stringify(note)}\n`;

function rewrite(path: string, notes: readonly ClusterEvent[]): void {
  try {
    writeFileSync(path, notes.map(lineOf).join(""));
    inheritOwner(path);
  } catch {
    // The member's log already reports a full or unwritable disk.
  }
}

/** Tolerates damage from a crash or an editor. */
function notesIn(path: string): ClusterEvent[] {
  let text: string;
  try {
    text = readFileSync(path, "utf8");
  } catch {
    return [];
  }
  return text.split("\n").flatMap((line) => {
    try {
      const note = JSON.parse(line) as Partial<ClusterEvent> | null;
      return isNote(note) ? [note] : [];
    } catch {
      return [];
    }
  });
}

const isNote = (note: Partial<ClusterEvent> | null): note is ClusterEvent =>
  Number.isSafeInteger(note?.time) &&
  ["leader", "member", "alarm"].includes(note?.kind ?? "") &&
  typeof note?.name === "string" &&
  typeof note.text === "string" &&
  ["good", "warn", "bad", undefined].includes(note.tone);
