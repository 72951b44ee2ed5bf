/** The value of a key, kept up to date, in the form in which it is edited. */
import { useMemo, useState } from "preact/hooks";
import type { Bytes } from "../../../core/bytes/bytes.ts";
import { utf8Encode } from "../../../core/bytes/utf8.ts";
import { type ApiCall, send, v3Read } from "../../api.ts";
import { type KeyValueMessage, type RangeMessage, base64Of, bytesOf, decodeIfUtf8 } from "../../key-value.ts";
import { inField, withBreaksOf } from "../editor/line-breaks.ts";
import type { EditedText } from "../editor/long-text.ts";
import type { Polled } from "../poll.ts";
import { useLive } from "./changes.ts";

/** The revision of a key that does not exist. */
export const MISSING = "0";

/** A value as it is shown and edited. */
export interface EditableValue {
  readonly form: "text" | "base64";
  readonly text: EditedText;
  /** Text as it is stored, with its line breaks. */
  readonly stored?: string;
}

export interface ValueAtRevision extends EditableValue {
  readonly revision: string;
}

export interface StoredValue {
  /** The key as it was last read; null if it does not exist. */
  readonly kv: KeyValueMessage | null;
  readonly bytes: Bytes;
  /** Revision of the store at that read. */
  readonly asOf: number;
  /** The value of that read, or one that was saved here later and has not been read back yet. */
  readonly current: ValueAtRevision;
  readonly onSaved: (value: EditableValue, revision: string) => void;
}

export function editableOf(bytes: Bytes): EditableValue {
  const stored = decodeIfUtf8(bytes);
  return stored === undefined ? { form: "base64", text: base64Of(bytes) } : { form: "text", text: inField(stored), stored };
}

/** Edited text with the line breaks that it will have in the store. */
function textToSave({ text, stored }: EditableValue): string {
  const edited = String(text);
  return withBreaksOf(stored ?? edited, edited);
}

/** Pasted base64 often ends with a line break, which is irrelevant. */
export function base64ToSave(value: EditableValue): string {
  return value.form === "text" ? base64Of(utf8Encode(textToSave(value))) : String(value.text).trim();
}

export const readCall = (name: Bytes): ApiCall => v3Read("kv/range", { key: base64Of(name) });

export function useStoredValue(name: Bytes): Pick<Polled<StoredValue>, "value" | "error"> {
  const [saved, setSaved] = useState<ValueAtRevision | undefined>(undefined);
  const { value: lastRead, error } = useLive({ key: name }, async (signal) => {
    const { header, kvs } = await send<RangeMessage>(readCall(name), signal);
    return { kv: kvs?.[0] ?? null, asOf: Number(header.revision) };
  });
  const base64 = lastRead?.kv?.value ?? "";
  const bytes = useMemo(() => bytesOf(base64), [base64]);
  const editable = useMemo(() => editableOf(bytes), [bytes]);
  if (lastRead === undefined) return { error };

  const { kv, asOf } = lastRead;
  const isSavedNewer = saved !== undefined && Number(saved.revision) > asOf;
  const current = isSavedNewer ? saved : { ...editable, revision: kv?.mod_revision ?? MISSING };
  const onSaved = (value: EditableValue, revision: string): void =>
    setSaved({ ...value, ...(value.form === "text" && { stored: textToSave(value) }), revision });
  return { value: { kv, bytes, asOf, current, onSaved }, error };
}
