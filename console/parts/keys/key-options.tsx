/** What a save writes besides the text of a key: its encoding, its time to live and its content type. */
import { Field } from "../form.tsx";
import { toast } from "../toasts.tsx";
import type { EditableValue } from "./editable-value.ts";
import type { KeyEdit } from "./key-edit.ts";

export function KeyOptions({ edit, current }: { readonly edit: KeyEdit; readonly current: EditableValue }) {
  const { form, ttl = "", hasLease, contentType } = edit.value;
  const switchForm = (event: Event): void => {
    try {
      edit.switchForm();
    } catch {
      event.preventDefault();
      toast("failed", form === "text" ? "This text is not valid Unicode." : "This is not the base64 of a text, so it stays binary.");
    }
  };
  return (
    <>
      <div class="bar top">
        <Field
          label="Time to live"
          value={ttl}
          onInput={(typed) => edit.setTtl(typed.trim())}
          hint={`Such as 30s or 12h. If empty, the key ${current.hasLease === true ? "keeps its lease" : "never expires"}.`}
        />
        <label>
          <input type="checkbox" checked={form === "base64"} onClick={switchForm} /> Binary, as base64
        </label>
      </div>
      {hasLease === true && current.hasLease !== true && ttl === "" && (
        <p class="notice" role="status">
          This version had a time to live or a lease. Enter a time to live, or the key will never expire.
        </p>
      )}
      {contentType !== current.contentType && (
        <p class="notice" role="status">
          Saving {contentType === undefined ? "removes the content type" : `sets the content type to ${contentType}`}.
        </p>
      )}
    </>
  );
}
