/**
 * The page of a key: edit its value, see the changes before saving, its history and its lease. A save succeeds only if the key still has
 * the revision at which editing began. Otherwise, the page shows both values and the user chooses one.
 */
import { type Bytes, EMPTY } from "../../../core/bytes/bytes.ts";
import type { ApiCall } from "../../api.ts";
import { shown } from "../../key-value.ts";
import { readOnly } from "../../state.ts";
import { Action, AsCurl, Confirm } from "../action.tsx";
import { CodeField } from "../code.tsx";
import { Changes } from "../editor/difference.tsx";
import { Failure, Nothing, insteadOf } from "../failure.tsx";
import { FormatButton } from "../editor/format-button.tsx";
import { HexDump } from "../editor/hex-dump.tsx";
import { editableOf, messageOf } from "./editable-value.ts";
import { type KeyEdit, useKeyEdit } from "./key-edit.ts";
import { KeyHistory } from "./key-history.tsx";
import { KeyOptions } from "./key-options.tsx";
import { KeyPath } from "./key-path.tsx";
import { type KeyVersion, changeCall, readCall } from "./key-version.ts";
import { LeaseCountdown, LeaseLink } from "./lease-countdown.tsx";
import { inField } from "../editor/line-breaks.ts";
import { LONG } from "../editor/long-text.ts";
import { WhatHappened } from "../editor/what-happened.tsx";
import { inText } from "../name.tsx";
import { onDemand } from "../on-demand.tsx";
import { saveFile } from "../save-file.ts";
import { MISSING, type StoredValue, type ValueAtRevision, useStoredValue } from "./stored-value.ts";
import { size } from "../units.ts";

const Merge = onDemand(async () => (await import("../editor/merge-dialog.tsx")).Merge);

export function KeyEditor({ name }: { readonly name: Bytes }) {
  const stored = useStoredValue(name);
  if (stored.value !== undefined) return <Editor name={name} stored={stored.value} error={stored.error} />;
  return (
    <>
      <KeyPath name={name} />
      {insteadOf(stored, "the key")}
    </>
  );
}

interface EditorProps {
  readonly name: Bytes;
  readonly stored: StoredValue;
  /** Error of the last read. `stored` is then from an earlier one. */
  readonly error: unknown;
}

function Editor({ name, stored, error }: EditorProps) {
  const { kv, current, asOf } = stored;
  const bytes = kv?.value ?? EMPTY;
  const edit = useKeyEdit(name, stored);
  const { form, text } = edit.value;
  const isBinary = form === "base64";
  const isReadOnly = readOnly.value === "yes";
  const isEdited = edit.state !== "unchanged";
  return (
    <div class="editor" data-editor>
      <div class="bar">
        <KeyPath name={name} />
        <span class="apart">
          <AsCurl call={readCall(name)} />
          {kv !== null && <Download name={name} bytes={bytes} />}
          {kv !== null && <Delete name={name} base={current.revision} />}
        </span>
      </div>
      {error !== undefined && <Failure error={error} />}
      <Metadata kv={kv} />
      {edit.state === "conflict" && <Conflict name={name} edit={edit} theirs={current} isDeleted={kv === null} />}
      {isBinary && !isEdited && kv !== null && <HexDump bytes={bytes} />}
      <CodeField label={isBinary ? "Value (binary, as base64)" : "Value"} text={text} onText={edit.type} readOnly={isReadOnly} />
      {!isReadOnly && <KeyOptions edit={edit} current={current} />}
      {!isReadOnly && (
        <div class="bar">
          <Save name={name} edit={edit} />
          {!isBinary && <FormatButton text={text} onFormatted={edit.type} />}
          {isEdited && <button onClick={edit.discard}>Discard</button>}
        </div>
      )}
      {isEdited && <Changes title="Unsaved changes" before={current.text} after={text} />}
      <KeyHistory
        key={kv === null ? "deleted" : "there"}
        name={name}
        newest={kv}
        asOf={asOf}
        isEdited={isEdited}
        onRestore={(old) => edit.replaceCurrent(editableOf(old))}
      />
    </div>
  );
}

interface ConflictProps {
  readonly name: Bytes;
  readonly edit: KeyEdit;
  readonly theirs: ValueAtRevision;
  readonly isDeleted: boolean;
}

function Conflict({ name, edit, theirs, isDeleted }: ConflictProps) {
  const mine = edit.value;
  const areTexts = !isDeleted && mine.form === "text" && theirs.form === "text";
  return (
    <div class="failure" role="alert">
      <WhatHappened name={name} what="key" revision={Number(theirs.revision)} hadLease={mine.hasLease} />
      <button onClick={edit.discard}>Use theirs</button>
      <button onClick={() => edit.replaceCurrent(mine)}>Keep mine</button>
      {areTexts && mine.stored !== undefined && (
        <Merge
          base={inField(mine.stored)}
          mine={String(mine.text)}
          theirs={String(theirs.text)}
          onMerged={(merged) => edit.replaceCurrent({ ...theirs, text: merged })}
        />
      )}
    </div>
  );
}

function Metadata({ kv }: { readonly kv: KeyVersion | null }) {
  if (kv === null) return <Nothing>This key does not exist. Saving a value creates it.</Nothing>;
  return (
    <dl class="line">
      <div>
        <dt>Changed at revision</dt>
        <dd data-revision={kv.modRevision}>{kv.modRevision}</dd>
      </div>
      <div>
        <dt>Created at revision</dt>
        <dd>{kv.createRevision}</dd>
      </div>
      <div>
        <dt>Version</dt>
        <dd>{kv.version}</dd>
      </div>
      <div>
        <dt>Size</dt>
        <dd>{size(kv.value.length)}</dd>
      </div>
      {kv.contentType !== undefined && (
        <div>
          <dt>Content type</dt>
          <dd>{kv.contentType}</dd>
        </div>
      )}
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

/** Saves only if the key is unchanged since editing began. Keeps the key's lease, unless a time to live was entered. */
function Save({ name, edit: { state, value, base, onSaved } }: { readonly name: Bytes; readonly edit: KeyEdit }) {
  const { contentType, ttl = "" } = value;
  const lifetime = ttl === "" ? { keepLease: base !== MISSING } : { ttl };
  const call = (): ApiCall => changeCall(name, base, { op: "put", value: messageOf(value), contentType, ...lifetime });
  return (
    <Action
      label="Save"
      call={value.text.length > LONG ? call : call()}
      done={`Saved ${inText(shown(name))}.`}
      disabled={state === "conflict" || (state === "unchanged" && base !== MISSING)}
      onDone={(reply) => onSaved(String((reply as { readonly revision: number }).revision))}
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
  return (
    <Confirm
      trigger="Delete …"
      title={`Delete ${inText(shown(name))}?`}
      label="Delete"
      call={changeCall(name, base, { op: "delete" })}
      done={`Deleted ${inText(shown(name))}.`}
    >
      The key will no longer exist for clients. You can restore it on this page until the next compaction.
    </Confirm>
  );
}
