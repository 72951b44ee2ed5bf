/**
 * The page of a key: edit its value, see the changes before saving, its history and its lease. A save succeeds only if the key still has
 * the revision at which editing began. Otherwise, the page shows both values and the user chooses one.
 */
import { useMemo, useState } from "preact/hooks";
import type { Bytes } from "../../../core/bytes/bytes.ts";
import { utf8Encode } from "../../../core/bytes/utf8.ts";
import { type ApiCall, writeIfUnchanged, v3Read, send } from "../../api.ts";
import { type KeyValueMessage, type RangeMessage, base64Of, bytesOf, keySegment, shown, textOf } from "../../key-value.ts";
import { readOnly } from "../../state.ts";
import { Action, AsCurl, Confirm } from "../action.tsx";
import { useLive } from "./changes.ts";
import { CodeField } from "../code.tsx";
import { Changes } from "../editor/difference.tsx";
import { drafts, setDraft } from "../editor/drafts.ts";
import { Failure, Nothing, insteadOf } from "../failure.tsx";
import { FormatButton } from "../editor/format-button.tsx";
import { HexDump } from "../editor/hex-dump.tsx";
import { KeyHistory } from "./key-history.tsx";
import { KeyPath } from "./key-path.tsx";
import { LeaseCountdown, LeaseLink } from "./lease-countdown.tsx";
import { inField, withBreaksOf } from "../editor/line-breaks.ts";
import { type EditedText, LONG, isSameText } from "../editor/long-text.ts";
import { Merge } from "../editor/merge-dialog.tsx";
import { inText } from "../name.tsx";
import { saveFile } from "../save-file.ts";
import { size } from "../units.ts";

/** A value as it is shown and edited. */
interface Typed {
  readonly form: "text" | "base64";
  readonly text: EditedText;
  /** Text as it is stored, with its line breaks. */
  readonly stored?: string;
}

function typedOf(bytes: Bytes): Typed {
  const stored = textOf(bytes);
  return stored === undefined ? { form: "base64", text: base64Of(bytes) } : { form: "text", text: inField(stored), stored };
}

/** Edited text with the line breaks that it will have in the store. */
function toStore({ text, stored }: Typed): string {
  const edited = String(text);
  return withBreaksOf(stored ?? edited, edited);
}

/** The value to save, in base64. Pasted base64 often ends with a line break, which is irrelevant. */
function valueOf(typed: Typed): string {
  return typed.form === "text" ? base64Of(utf8Encode(toStore(typed))) : String(typed.text).trim();
}

/** The last value saved here. It is shown until it has been read back, because the value read before is older. */
interface Saved extends Typed {
  readonly revision: string;
}

export function KeyEditor({ name }: { readonly name: Bytes }) {
  const [saved, setSaved] = useState<Saved | undefined>(undefined);
  const request = v3Read("kv/range", { key: base64Of(name) });
  const load = async (signal: AbortSignal) => {
    const { header, kvs } = await send<RangeMessage>(request, signal);
    return { kv: kvs?.[0] ?? null, asOf: Number(header.revision) };
  };
  const polled = useLive({ key: name }, load);
  const { value: seen, error } = polled;
  const stored = seen?.kv?.value ?? "";
  const bytes = useMemo(() => bytesOf(stored), [stored]);
  const read = useMemo(() => typedOf(bytes), [bytes]);
  if (seen === undefined) {
    return (
      <>
        <KeyPath name={name} />
        {insteadOf(polled, "the key")}
      </>
    );
  }
  const isReadOnly = readOnly.value === "yes";
  const { kv } = seen;
  const isReadBack = saved === undefined || seen.asOf >= Number(saved.revision);
  const now: Saved = isReadBack ? { ...read, revision: kv?.mod_revision ?? "0" } : saved;
  const base = now.revision;
  const path = `keys/key/${keySegment(name)}`;
  const draft = isReadOnly ? undefined : drafts.value.get(path);
  const typed: Typed = draft === undefined ? now : { ...draft, form: draft.form ?? "text" };
  const { form, text } = typed;
  const isConflict = draft !== undefined && draft.base !== base;
  const write = (next: Typed, from = draft?.base ?? base): void => {
    const isAsItIs = base !== "0" && isSameText(next.text, now.text) && next.form === now.form && next.stored === now.stored;
    setDraft(path, isAsItIs ? undefined : { ...next, title: shown(name), base: from });
  };
  const type = (next: EditedText): void => write({ ...typed, text: next });
  const onSaved = (revision: string): void => {
    setSaved({ ...typed, ...(form === "text" ? { stored: toStore(typed) } : {}), revision });
    const newest = drafts.value.get(path);
    // Edits made while the save was in progress are based on the saved revision.
    setDraft(path, newest === undefined || newest.text === text ? undefined : { ...newest, base: revision });
  };
  return (
    <div class="editor" data-editor>
      <div class="bar">
        <KeyPath name={name} />
        <span class="apart">
          <AsCurl call={request} />
          {kv !== null && <Download name={name} bytes={bytes} />}
          {kv !== null && <Delete name={name} base={base} />}
        </span>
      </div>
      {error !== undefined && <Failure error={error} />}
      <Metadata kv={kv} bytes={bytes.length} />
      {isConflict && (
        <div class="failure" role="alert">
          <span>Someone else {kv === null ? "deleted this key" : `changed this key at revision ${base}`} while you were editing.</span>
          <button onClick={() => setDraft(path, undefined)}>Use theirs</button>
          <button onClick={() => write(typed, base)}>Keep mine</button>
          {kv !== null && form === "text" && now.form === "text" && draft.stored !== undefined && (
            <Merge
              base={inField(draft.stored)}
              mine={String(text)}
              theirs={String(now.text)}
              onMerged={(merged) => write({ ...now, text: merged }, base)}
            />
          )}
        </div>
      )}
      {form === "base64" && draft === undefined && <HexDump bytes={bytes} />}
      <CodeField label={form === "base64" ? "Value (binary, as base64)" : "Value"} text={text} onText={type} readOnly={isReadOnly} />
      {!isReadOnly && (
        <div class="bar">
          <Save name={name} typed={typed} base={draft?.base ?? base} disabled={draft === undefined || isConflict} onSaved={onSaved} />
          {form === "text" && <FormatButton text={text} onFormatted={type} />}
          {draft !== undefined && <button onClick={() => setDraft(path, undefined)}>Discard</button>}
        </div>
      )}
      {draft !== undefined && <Changes title="Unsaved changes" before={now.text} after={text} />}
      <KeyHistory
        key={kv === null ? "deleted" : "there"}
        name={name}
        newest={kv}
        asOf={seen.asOf}
        onRestore={(old) => write(typedOf(old), base)}
      />
    </div>
  );
}

function Metadata({ kv, bytes }: { readonly kv: KeyValueMessage | null; readonly bytes: number }) {
  if (kv === null) return <Nothing>This key does not exist. Saving a value creates it.</Nothing>;
  return (
    <dl class="line">
      <div>
        <dt>Changed at revision</dt>
        <dd data-revision={kv.mod_revision}>{kv.mod_revision}</dd>
      </div>
      <div>
        <dt>Created at revision</dt>
        <dd>{kv.create_revision}</dd>
      </div>
      <div>
        <dt>Version</dt>
        <dd>{kv.version}</dd>
      </div>
      <div>
        <dt>Size</dt>
        <dd>{size(bytes)}</dd>
      </div>
      {kv.lease !== undefined && (
        <>
          <div>
            <dt>Lease</dt>
            <dd class="mono">
              <LeaseLink id={kv.lease} />
            </dd>
          </div>
          <div>
            <dt>Expires in</dt>
            <dd>
              <LeaseCountdown id={kv.lease} />
            </dd>
          </div>
        </>
      )}
    </dl>
  );
}

interface SaveProps {
  readonly name: Bytes;
  readonly typed: Typed;
  readonly base: string;
  readonly disabled: boolean;
  /** @param revision new revision of the key */
  readonly onSaved: (revision: string) => void;
}

/** Saves only if the key is unchanged since editing began. Keeps the key's lease. */
function Save({ name, typed, base, disabled, onSaved }: SaveProps) {
  const key = base64Of(name);
  const call = (): ApiCall =>
    writeIfUnchanged(key, base, { request_put: { key, value: valueOf(typed), ...(base === "0" ? {} : { ignore_lease: true }) } });
  return (
    <Action
      label="Save"
      call={typed.text.length > LONG ? call : call()}
      done={`Saved ${inText(shown(name))}.`}
      disabled={disabled}
      onDone={(reply) => onSaved((reply as RangeMessage).header.revision)}
    />
  );
}

/** Downloads the value as a file named after the last part of the key. */
function Download({ name, bytes }: { readonly name: Bytes; readonly bytes: Bytes }) {
  const save = (): void =>
    saveFile(
      shown(name).split("/").at(-1) || "value",
      Uint8Array.from(bytes, (char) => char.charCodeAt(0)),
    );
  return <button onClick={save}>Download</button>;
}

function Delete({ name, base }: { readonly name: Bytes; readonly base: string }) {
  const key = base64Of(name);
  return (
    <Confirm
      trigger="Delete …"
      title={`Delete ${inText(shown(name))}?`}
      label="Delete"
      call={writeIfUnchanged(key, base, { request_delete_range: { key } })}
      done={`Deleted ${inText(shown(name))}.`}
    >
      The key will no longer exist for clients. You can restore it on this page until the next compaction.
    </Confirm>
  );
}
