/**
 * Unsaved edits. They survive navigation between pages, and closing the tab asks for confirmation. They are kept only in memory, because
 * values may contain secrets.
 */
import { computed, signal } from "@preact/signals";
import { type EditedText, isSameText } from "./long-text.ts";

export interface Draft {
  /** Name of the draft for display. */
  readonly title: string;
  readonly text: EditedText;
  /** Text when editing began. A draft that still equals it can be dropped without loss. Default: the draft counts as changed. */
  readonly original?: string;
  /** Stored text whose line breaks the draft keeps. Default: the text itself. */
  readonly stored?: string;
  /** Encoding of the text. Default: `text`. */
  readonly form?: "text" | "base64";
  /** Content type of a key. */
  readonly contentType?: string | undefined;
  /** Whether the version of a key from which the text comes had a lease. */
  readonly hasLease?: boolean;
  /** Time to live that the user has entered for a key. */
  readonly ttl?: string;
  /** Revision of the key or value when editing began. 0: it did not exist. */
  readonly base: string;
  /** Name of a new value that has not been saved yet. */
  readonly name?: string;
}

/** Drafts by path within the console, oldest first. If a page has several, the path ends in `#` and a name. */
export const drafts = signal<ReadonlyMap<string, Draft>>(new Map());

/** Drafts with unsaved changes. */
export const unsaved = computed(() =>
  [...drafts.value].filter(([, { text, original }]) => original === undefined || !isSameText(text, original)),
);

/** @param draft undefined removes the draft, because it was saved or discarded */
export function setDraft(path: string, draft: Draft | undefined): void {
  const next = new Map(drafts.value);
  if (draft === undefined) next.delete(path);
  else next.set(path, draft);
  drafts.value = next;
}

export function forgetDrafts(): void {
  drafts.value = new Map();
}

addEventListener("beforeunload", (event) => {
  if (unsaved.value.length > 0) event.preventDefault();
});
