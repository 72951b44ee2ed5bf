/** Converts a value between its bytes and the form in which it is edited. */
import { type BytesMessage, bytesMessage } from "../../../client/wire/v1-messages.ts";
import { type Bytes, EMPTY } from "../../../core/bytes/bytes.ts";
import { decodeText, encodeText, isWellFormed, plainTextOf } from "../../../core/values/text.ts";
import { base64Of, bytesOf } from "../../key-value.ts";
import type { Draft } from "../editor/drafts.ts";
import { inField, withBreaksOf } from "../editor/line-breaks.ts";
import type { KeyVersion } from "./key-version.ts";

export type ValueForm = "text" | "base64";

/** A value as it is shown and edited. */
export interface EditableValue extends Pick<Draft, "text" | "stored" | "contentType" | "hasLease" | "ttl"> {
  readonly form: ValueForm;
}

/** Control characters other than white space and escape. A field does not show them, and binary data can be valid UTF-8. */
// oxlint-disable-next-line no-control-regex -- it looks for them
const NOT_IN_TEXT = /[\0-\x08\x0e-\x1a\x1c-\x1f]/;

/** @param form applies if the value allows it. Default: what it looks like */
export function editableOf(kv: KeyVersion | null, form?: ValueForm): EditableValue {
  const bytes = kv?.value ?? EMPTY;
  const isBinary = form === undefined ? NOT_IN_TEXT.test(bytes) : form === "base64";
  const text = isBinary ? undefined : plainTextOf(bytes);
  return { ...(text === undefined ? asBase64(bytes) : asText(text)), contentType: kv?.contentType, hasLease: kv?.lease !== undefined };
}

const asText = (stored: string): EditableValue => ({ form: "text", text: inField(stored), stored });
const asBase64 = (bytes: Bytes): EditableValue => ({ form: "base64", text: base64Of(bytes) });

/** The same bytes in the other form. @throws Error if the value is not valid in one of them */
export function inOtherForm(value: EditableValue): EditableValue {
  const { stored: _, ...rest } = value;
  const text = textToSave(value);
  return { ...rest, ...(value.form === "text" ? asBase64(encodeText(text)) : asText(decodeText(bytesOf(text)))) };
}

/** Text with the line breaks that it will have in the store. Base64 loses its white space, because tools wrap it. */
export function textToSave({ form, text, stored }: EditableValue): string {
  const edited = String(text);
  return form === "text" ? withBreaksOf(stored ?? edited, edited) : edited.replace(/\s/g, "");
}

/** The value in a request. If it is not valid, the store refuses it and says why. */
export function messageOf(value: EditableValue): BytesMessage {
  const text = textToSave(value);
  if (value.form === "base64") return { base64: text };
  return isWellFormed(text) ? bytesMessage(encodeText(text)) : text;
}
