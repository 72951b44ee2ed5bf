/** The state of an edit of a key, and its transitions. The edit itself is a draft, so that it survives navigation. */
import { useEffect } from "preact/hooks";
import type { Bytes } from "../../../core/bytes/bytes.ts";
import { keySegment, shown } from "../../key-value.ts";
import { readOnly } from "../../state.ts";
import { type Draft, drafts, setDraft } from "../editor/drafts.ts";
import { type EditedText, isSameText } from "../editor/long-text.ts";
import { type EditableValue, inOtherForm, textToSave } from "./editable-value.ts";
import { MISSING, type StoredValue, type ValueAtRevision } from "./stored-value.ts";

export interface KeyEdit {
  /** `conflict`: the key has changed or gone since editing began. */
  readonly state: "unchanged" | "edited" | "conflict";
  /** What the field shows. */
  readonly value: EditableValue;
  /** Revision of the key when editing began. */
  readonly base: string;
  /** Changes the text. A conflict remains. */
  readonly type: (text: EditedText) => void;
  readonly setTtl: (ttl: string) => void;
  /** Shows the same bytes as base64 instead of text, or the reverse. @throws Error if that is impossible */
  readonly switchForm: () => void;
  /** Makes a value the replacement of the current one, which resolves a conflict. */
  readonly replaceCurrent: (value: EditableValue) => void;
  readonly discard: () => void;
  /** @param revision the key's revision after `value` was saved */
  readonly onSaved: (revision: string) => void;
}

export function useKeyEdit(name: Bytes, stored: StoredValue): KeyEdit {
  const { current } = stored;
  const path = `keys/key/${keySegment(name)}`;
  const draft = readOnly.value === "yes" ? undefined : drafts.value.get(path);
  const value: EditableValue = draft === undefined ? current : { ...draft, form: draft.form ?? "text" };
  const base = draft?.base ?? current.revision;
  const change = (next: EditableValue, nextBase: string): void =>
    setDraft(path, isStoredAlready(next, current) ? undefined : { ...next, title: shown(name), base: nextBase });
  // The reply to a save may have been lost.
  const isSaved = draft !== undefined && base !== current.revision && isWrittenAs(value, current);
  useEffect(() => void (isSaved && setDraft(path, undefined)), [isSaved]);
  return {
    state: isSaved ? "unchanged" : stateOf(draft, current),
    value,
    base,
    type: (text) => change({ ...value, text }, base),
    setTtl: (ttl) => change({ ...value, ttl }, base),
    switchForm: () => {
      const other = inOtherForm(value);
      stored.setForm(other.form);
      if (draft !== undefined) change(other, base);
    },
    replaceCurrent: (next) => change({ ...next, ttl: value.ttl ?? "" }, current.revision),
    discard: () => setDraft(path, undefined),
    onSaved: (revision) => {
      stored.onSaved(value, revision);
      const newest = drafts.value.get(path);
      const isEditedSinceSave = newest !== undefined && (newest.text !== value.text || newest.ttl !== value.ttl);
      setDraft(path, isEditedSinceSave ? { ...newest, base: revision } : undefined);
    },
  };
}

function stateOf(draft: Draft | undefined, current: ValueAtRevision): KeyEdit["state"] {
  if (draft === undefined) return "unchanged";
  return draft.base === current.revision ? "edited" : "conflict";
}

/** Whether saving a value would write what the key has. */
function isWrittenAs(value: EditableValue, current: ValueAtRevision): boolean {
  const hasSameOptions = value.form === current.form && value.contentType === current.contentType && (value.ttl ?? "") === "";
  return (
    current.revision !== MISSING && hasSameOptions && isSameText(value.text, current.text) && textToSave(value) === textToSave(current)
  );
}

function isStoredAlready(value: EditableValue, current: ValueAtRevision): boolean {
  // Saving even an empty value creates the key.
  if (current.revision === MISSING) return false;
  const isSameValue = isSameText(value.text, current.text) && value.form === current.form && value.stored === current.stored;
  return isSameValue && value.contentType === current.contentType && (value.ttl ?? "") === "";
}
