/** The value of a key, kept up to date, in the form in which it is edited. */
import { useMemo, useState } from "preact/hooks";
import type { Bytes } from "../../../core/bytes/bytes.ts";
import type { Polled } from "../poll.ts";
import { useLive } from "./changes.ts";
import { type EditableValue, type ValueForm, editableOf, textToSave } from "./editable-value.ts";
import { type KeyRead, readKey } from "./key-version.ts";

/** The revision of a key that does not exist. */
export const MISSING = "0";

export interface ValueAtRevision extends EditableValue {
  readonly revision: string;
}

export interface StoredValue extends KeyRead {
  /** The value of the last read, or one that was saved here later and has not been read back yet. */
  readonly current: ValueAtRevision;
  /** Keeps a form from now on, whatever the bytes look like. */
  readonly setForm: (form: ValueForm) => void;
  readonly onSaved: (value: EditableValue, revision: string) => void;
}

export function useStoredValue(name: Bytes): Pick<Polled<StoredValue>, "value" | "error"> {
  const [saved, setSaved] = useState<ValueAtRevision | undefined>(undefined);
  const [form, setForm] = useState<ValueForm | undefined>(undefined);
  const { value: lastRead, error } = useLive({ key: name }, (signal) => readKey(name, signal));
  const kv = lastRead?.kv ?? null;
  const editable = useMemo(() => editableOf(kv, form), [kv?.modRevision, form]);
  if (lastRead === undefined) return { error };

  const isSavedNewer = saved !== undefined && Number(saved.revision) > lastRead.asOf;
  const current = isSavedNewer ? saved : { ...editable, revision: String(kv?.modRevision ?? MISSING) };
  const onSaved = ({ ttl = "", ...value }: EditableValue, revision: string): void => {
    const hasLease = ttl !== "" || current.hasLease === true;
    setSaved({ ...value, ...(value.form === "text" && { stored: textToSave(value) }), hasLease, revision });
    setForm(value.form);
  };
  return { value: { ...lastRead, current, setForm, onSaved }, error };
}
