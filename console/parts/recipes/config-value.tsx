/** A value in a configuration, with buttons to edit, publish and delete it. */
import type { RefObject } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { utf8Encode } from "../../../core/bytes/utf8.ts";
import { prefixOf, segmentOf } from "../../../core/recipes/names.ts";
import type { ApiCall } from "../../api.ts";
import { Action, Confirm } from "../action.tsx";
import { Code, CodeField } from "../code.tsx";
import { Changes } from "../editor/difference.tsx";
import { drafts, setDraft } from "../editor/drafts.ts";
import { Failure, failureMessage } from "../failure.tsx";
import { FormatButton } from "../editor/format-button.tsx";
import { isJson, spacedJson } from "../format.ts";
import { typeChanges } from "./type-changes.ts";
import { WhatHappened } from "../editor/what-happened.tsx";
import { asYaml, jsonOf } from "./yaml-conversion.ts";
import { Field } from "../form.tsx";
import { readOnly } from "../../state.ts";
import { usePreservedFocus } from "../preserved-focus.ts";
import { type EditedText, LONG } from "../editor/long-text.ts";
import { Merge } from "../editor/merge-dialog.tsx";
import { Name, inText } from "../name.tsx";
import { toast } from "../toasts.tsx";

/** Long texts are parsed after this idle time, short ones on each keystroke. */
const DEBOUNCE_MS = 300;

export type Notation = "json" | "yaml";

interface ValueLocation {
  /** URL-encoded name of the configuration. */
  readonly path: string;
  readonly onDone: () => void;
}

interface ValueProps extends ValueLocation {
  readonly name: string;
  /** As JSON. undefined: the value was deleted, but there is a draft for it. */
  readonly value: string | undefined;
  /** Revision of the last change. 0: the value does not exist. */
  readonly revision: number;
  readonly notation: Notation;
}

/** Key of a draft in `drafts`. */
export const draftPath = (path: string, name: string): string => `config/${path}#${encodeURIComponent(name)}`;

/** Ends the draft of a published value. What the user has typed while the request was on its way becomes an edit of that value. */
function endDraft(draftId: string, path: string, name: string, sent: EditedText, revision: number): void {
  const text = drafts.value.get(draftId)?.text ?? sent;
  setDraft(draftId, undefined);
  if (text === sent) return;
  setDraft(draftPath(path, name), { title: `${decodeURIComponent(path)}: ${name}`, text, original: String(sent), base: String(revision) });
}

/** Shows JSON until the YAML package is loaded. */
function useText(json: string, notation: Notation): string {
  const [yaml, setYaml] = useState({ of: "", text: "" });
  useEffect(() => {
    if (notation !== "yaml") return;
    asYaml(json).then(
      (text) => setYaml({ of: json, text }),
      (error: unknown) => toast("failed", `Cannot show YAML: ${failureMessage(error)}`), // the package could not be loaded
    );
  }, [json, notation]);
  return notation === "yaml" && yaml.of === json ? yaml.text : json;
}

export function ConfigValue({ path, name, value, revision, notation, onDone }: ValueProps) {
  const now = useMemo(() => (value === undefined ? "" : spacedJson(value)), [value]);
  const text = useText(now, notation);
  const draftId = draftPath(path, name);
  const draft = readOnly.value === "yes" ? undefined : drafts.value.get(draftId);
  // The user may have switched notation since. A merge needs all texts in the same notation.
  const { original: first = "" } = draft ?? {};
  const theirs = useText(now, first === "" ? notation : isJson(first) ? "json" : "yaml");
  const write = (next: EditedText, base = Number(draft?.base ?? revision), original = draft?.original ?? text): void =>
    setDraft(draftId, { title: `${decodeURIComponent(path)}: ${name}`, text: next, original, base: String(base) });
  const close = (): void => setDraft(draftId, undefined);
  const box = usePreservedFocus<HTMLElement>(draft !== undefined);
  /** Revision published from here. Until it has been read back, the value shown is outdated. */
  const [published, setPublished] = useState(0);
  return (
    <section ref={box} tabIndex={-1} class="card" aria-label={name} data-value={name} data-revision={revision} data-editor>
      <div class="bar">
        <h3 class="mono">
          <Name text={name} />
        </h3>
        <small>revision {revision}</small>
        {draft === undefined && readOnly.value !== "yes" && (
          <span class="apart">
            <button disabled={revision < published} onClick={() => write(text)}>
              Edit
            </button>
            <Confirm
              trigger="Delete …"
              title={`Delete ${inText(name)}?`}
              label="Delete"
              call={{ method: "PATCH", path: `/v1/config/${path}`, body: { delete: [name], if: { [name]: revision } } }}
              done={`Deleted ${name}.`}
              onDone={onDone}
            >
              Consumers are notified immediately. You can restore the value with a rollback. If no value is left, that works only until the
              history is compacted.
            </Confirm>
          </span>
        )}
      </div>
      {draft === undefined ? (
        <Code text={text} />
      ) : (
        <>
          {Number(draft.base) !== revision && revision >= published && (
            <div class="failure" role="alert">
              <WhatHappened
                name={utf8Encode(prefixOf("config", decodeURIComponent(path)) + segmentOf(name))}
                what="value"
                revision={revision}
              />
              <button onClick={close}>Use theirs</button>
              <button onClick={() => write(draft.text, revision, theirs)}>Keep mine</button>
              {value !== undefined && (
                <Merge
                  base={draft.original ?? ""}
                  mine={String(draft.text)}
                  theirs={theirs}
                  onMerged={(merged) => write(merged, revision, theirs)}
                />
              )}
            </div>
          )}
          <Editor
            path={path}
            name={name}
            base={Number(draft.base)}
            now={now}
            text={draft.text}
            onText={write}
            onClose={close}
            onPublished={(at, sent) => {
              endDraft(draftId, path, name, sent, at);
              setPublished(at);
              onDone();
            }}
          />
        </>
      )}
    </section>
  );
}

interface EditorProps extends Pick<ValueLocation, "path"> {
  readonly name: string;
  /** Revision that the value must still have when it is published. 0: it must not exist. */
  readonly base: number;
  /** Current value as JSON. */
  readonly now: string;
  readonly text: EditedText;
  readonly onText: (text: EditedText) => void;
  readonly onClose: () => void;
  /** @param revision new revision of the value @param sent the text that was published */
  readonly onPublished: (revision: number, sent: EditedText) => void;
}

/** Changes of types that are named. */
const TYPE_CHANGES_MAX = 3;

function Editor({ path, name, base, now, text, onText, onClose, onPublished }: EditorProps) {
  const [read, setRead] = useState<{ readonly of: EditedText; readonly json: string; readonly error?: unknown }>({ of: "", json: "" });
  useEffect(() => {
    let isOver = false;
    const parse = (): void =>
      void jsonOf(String(text)).then(
        (json) => void (isOver || setRead({ of: text, json })),
        (error: unknown) => void (isOver || setRead({ of: text, json: "", error })),
      );
    const timer = text.length > LONG ? setTimeout(parse, DEBOUNCE_MS) : undefined;
    if (timer === undefined) parse();
    return () => {
      isOver = true;
      clearTimeout(timer);
    };
  }, [text]);
  const next = useMemo(() => (read.json === "" ? now : spacedJson(read.json)), [read.json, now]);
  const isRead = read.of === text && read.error === undefined;
  const changedTypes = useMemo(() => (now === "" ? [] : typeChanges(now, next)), [now, next]);
  const others = changedTypes.length > TYPE_CHANGES_MAX ? ", and more" : "";
  const warning = `This replaces ${changedTypes.slice(0, TYPE_CHANGES_MAX).join(", ")}${others}, which consumers may not expect.`;
  const call: ApiCall = {
    method: "PUT",
    path: `/v1/config/${path}/${encodeURIComponent(name)}`,
    headers: base === 0 ? { "if-none-match": "*" } : { "if-match": `"${base}"` },
    // As it was typed: parsing it would round large numbers.
    body: read.json,
  };
  const onDone = (reply: unknown): void => onPublished((reply as { readonly revision: number }).revision, text);
  const publishing = { label: "Publish", call, done: `Published ${name}.`, onDone };
  return (
    <>
      <CodeField label="New value (JSON or YAML)" text={text} onText={onText} />
      {read.error !== undefined && (now !== "" || read.of.length > 0) && <Failure error={read.error} />}
      {changedTypes.length > 0 && (
        <p class="notice" role="alert">
          {warning}
        </p>
      )}
      {next !== now && <Changes title="Changes" before={now} after={next} />}
      <div class="bar">
        {isRead && changedTypes.length > 0 ? (
          <Confirm {...publishing} trigger="Publish …" title={`Publish ${inText(name)} with another type?`}>
            {warning}
          </Confirm>
        ) : (
          <Action {...publishing} disabled={!isRead || name === ""} />
        )}
        <FormatButton text={text} onFormatted={onText} />
        <button type="button" onClick={onClose}>
          Cancel
        </button>
      </div>
    </>
  );
}

export function NewValue({ path, taken, onDone }: ValueLocation & { readonly taken: readonly string[] }) {
  const draftId = draftPath(path, "");
  const draft = drafts.value.get(draftId);
  const box = usePreservedFocus<HTMLElement>(draft !== undefined);
  if (readOnly.value === "yes") return null;
  const title = `${decodeURIComponent(path)}: new value`;
  const close = (): void => setDraft(draftId, undefined);
  if (draft === undefined) {
    return (
      <button
        ref={box as RefObject<HTMLButtonElement>}
        class="primary"
        onClick={() => setDraft(draftId, { title, name: "", text: "", original: "", base: "0" })}
      >
        New value
      </button>
    );
  }
  const { name = "" } = draft;
  return (
    <section ref={box} class="card" aria-label="New value" data-editor>
      <Field label="Name" mono value={name} onInput={(next) => setDraft(draftId, { ...draft, name: next })} />
      {taken.includes(name) && <Failure error={new Error(`${name} already exists.`)} />}
      <Editor
        path={path}
        name={name}
        base={0}
        now=""
        text={draft.text}
        onText={(text) => setDraft(draftId, { ...draft, text })}
        onClose={close}
        onPublished={(at, sent) => {
          // With another name, the form already holds the next value.
          if ((drafts.value.get(draftId)?.name ?? name) === name) endDraft(draftId, path, name, sent, at);
          onDone();
        }}
      />
    </section>
  );
}
