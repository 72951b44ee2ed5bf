/** A field for long texts. Its editor is loaded on first use. */
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { LongEditor, LongEditorOptions, openLongEditor } from "./long-editor.ts";
import { LONG, isSameText } from "./long-text.ts";

/** An editor that replaces a text field. */
export interface Opener {
  readonly open: typeof openLongEditor;
  /** Selection of the text field, if it had the focus. The first editor takes over both. */
  readonly selection: { from?: readonly [number, number] | undefined };
}

/**
 * Loads the editor once the text is long. The field then keeps it, also if the text gets shorter.
 * @param id of the text field that is shown until then
 * @returns undefined: use a text field
 */
export function useLongEditor(length: number, id: string): Opener | "loading" | undefined {
  const isLong = length > LONG;
  // If the text grows long during editing, the text field stays until the editor has loaded.
  const [opener, setOpener] = useState<Opener | "loading" | undefined>(isLong ? "loading" : undefined);
  const isWanted = useRef(false);
  isWanted.current ||= isLong;
  useEffect(() => {
    if (!isWanted.current) return;
    let isOver = false;
    import("./long-editor.ts").then(
      ({ openLongEditor: open }) => {
        if (isOver) return;
        const field = document.activeElement;
        const hasFocus = field instanceof HTMLTextAreaElement && field.id === id;
        setOpener({ open, selection: { from: hasFocus ? [field.selectionStart, field.selectionEnd] : undefined } });
      },
      () => void (isOver || setOpener(undefined)), // a text field is slow, but works
    );
    return () => void (isOver = true);
  }, [isWanted.current]);
  return opener;
}

export function LongField({ open, selection, text, ...options }: Opener & Omit<LongEditorOptions, "selected">) {
  const host = useRef<HTMLDivElement>(null);
  const editor = useRef<LongEditor | null>(null);
  const onText = useRef(options.onText);
  onText.current = options.onText;
  // Layout effects, so that no keystroke falls between rendering a text and comparing it with the editor's.
  useLayoutEffect(() => {
    editor.current = open(host.current!, { ...options, text, selected: selection.from, onText: (next) => onText.current(next) });
    selection.from = undefined;
    return () => editor.current?.close();
  }, []);
  useLayoutEffect(() => {
    if (!isSameText(text, editor.current!.text())) editor.current!.replace(text);
  }, [text]);
  return <div ref={host} class="host" />;
}
