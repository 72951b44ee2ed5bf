/**
 * The editor for long texts: CodeMirror, which draws only the lines in view, and of a very long line only a part. It is as large as the rest
 * of the console, so it is loaded on first use.
 *
 * Its text is that of a text field: line breaks are `\n`, and nothing else is changed, indented or completed.
 */
import { history, historyKeymap, insertNewline, standardKeymap } from "@codemirror/commands";
import { search, searchKeymap } from "@codemirror/search";
import { Annotation, EditorState, Text } from "@codemirror/state";
import { EditorView, keymap } from "@codemirror/view";
import type { EditedText } from "./long-text.ts";

export interface LongEditorOptions {
  readonly label: string;
  readonly text: EditedText;
  readonly readOnly: boolean;
  /** Called for each edit by the user. */
  readonly onText: (text: EditedText) => void;
  /** Selected range. Default: none, and the editor does not take the focus. */
  readonly selected?: readonly [from: number, to: number] | undefined;
}

export interface LongEditor {
  readonly text: () => EditedText;
  readonly replace: (text: EditedText) => void;
  readonly close: () => void;
}

/** Marks changes that were not made in the editor. */
const replaced = Annotation.define<true>();

const field = {
  border: "1px solid var(--edge)",
  borderRadius: "6px",
  background: "var(--panel)",
  color: "var(--text)",
  font: "12px system-ui, sans-serif",
};

const THEME = EditorView.theme({
  "&": { height: "min(485px, 70vh - 2px)" },
  "&.cm-focused": { outline: "none" }, // the frame around it has one
  ".cm-scroller": { font: "inherit", overflow: "auto" },
  ".cm-content": { padding: "10px 0", caretColor: "var(--text)" },
  ".cm-line": { padding: "0 14px" },
  ".cm-panels.cm-panels": { border: "0 solid var(--line)", borderBottomWidth: "1px", background: "var(--raised)", color: "var(--text)" },
  ".cm-panel.cm-search label": { fontSize: "12px" },
  ".cm-textfield.cm-textfield, .cm-button.cm-button": { ...field, padding: "3px 8px" },
  ".cm-panel.cm-search [name=close]": { color: "var(--text)", fontSize: "18px" },
  ".cm-searchMatch.cm-searchMatch": { background: "var(--warn-back)", color: "var(--warn)" },
  ".cm-searchMatch.cm-searchMatch-selected": { outline: "1px solid var(--warn)" },
  "input:focus-visible, button:focus-visible": { outline: "2px solid var(--accent)" },
});

const KEYS = keymap.of([
  { key: "Enter", run: insertNewline, shift: insertNewline }, // the default also indents
  { mac: "Ctrl-k", run: () => true }, // the default deletes the rest of the line, but here the keys go to another page
  ...searchKeymap,
  ...historyKeymap,
  ...standardKeymap,
]);

/**
 * Opens an editor within an empty element. The editor is in a shadow tree, because only there does CodeMirror use style sheets that the
 * page's security policy allows.
 */
export function openLongEditor(host: HTMLElement, { label, text, readOnly, onText, selected }: LongEditorOptions): LongEditor {
  const [anchor, head] = selected ?? [0, 0];
  const view = new EditorView({
    parent: host.attachShadow({ mode: "open" }),
    state: EditorState.create({
      doc: docOf(text),
      selection: { anchor, head },
      extensions: [
        EditorView.lineWrapping,
        // The field is focusable anyway, but accessibility checkers do not detect that.
        EditorView.contentAttributes.of({ "aria-label": label, tabindex: "0" }),
        EditorView.updateListener.of(({ docChanged, state, transactions }) => {
          if (docChanged && !transactions.some((transaction) => transaction.annotation(replaced))) onText(state.doc);
        }),
        EditorState.readOnly.of(readOnly),
        EditorState.tabSize.of(2),
        history(),
        search({ top: true }), // the browser's own search finds only what is drawn
        KEYS,
        THEME,
      ],
    }),
  });
  // Dialogs restore the focus to the active element, which outside the shadow tree is the host.
  host.focus = () => view.focus();
  if (selected !== undefined) {
    view.focus();
    view.dispatch({ scrollIntoView: true });
  }
  return {
    text: () => view.state.doc,
    replace: (next) =>
      view.dispatch({ changes: { from: 0, to: view.state.doc.length, insert: docOf(next) }, annotations: replaced.of(true) }),
    close: () => view.destroy(),
  };
}

/** Replaces the same line breaks as a text field does. */
const docOf = (text: EditedText): Text => (text instanceof Text ? text : Text.of(String(text).split(/\r\n?|\n/)));
