/** JSON and YAML with syntax highlighting. A text field cannot be highlighted, so the coloured text is drawn behind it. */
import type { ComponentChildren } from "preact";
import { useId } from "preact/hooks";
import { LongField, useLongEditor } from "./editor/long-field.tsx";
import type { EditedText } from "./editor/long-text.ts";

/** Characters. Longer texts are not highlighted and scroll within their field. */
const COLOURED_MAX = 20_000;
const ROWS = 24;

/** Names, strings, comments and other values. */
const PARTS =
  /(?<name>"(?:[^"\\\n]|\\.)*"(?=\s*:)|^[ \t-]*[\w./-]+(?=:(?:\s|$)))|(?<text>"(?:[^"\\\n]|\\.)*"|'[^'\n]*')|(?<comment>(?<=^|\s)#.*$)|(?<value>\b(?:true|false|null)\b|(?<![\w.-])-?\d+(?:\.\d+)?(?:e[+-]?\d+)?(?![\w.-]))/gim;

/** A JSON array or object, or several lines that look like YAML. */
const isStructured = (text: string): boolean => /^\s*[[{]/.test(text) || /^[\w./-]+:(?: .*)?\n/m.test(text);

function coloured(text: string): ComponentChildren {
  if (text.length > COLOURED_MAX || !isStructured(text)) return text;
  const parts: ComponentChildren[] = [];
  let at = 0;
  for (const match of text.matchAll(PARTS)) {
    const kind = Object.entries(match.groups!).find(([, part]) => part !== undefined)![0];
    parts.push(text.slice(at, match.index), <span class={`c-${kind}`}>{match[0]}</span>);
    at = match.index + match[0].length;
  }
  return [...parts, text.slice(at)];
}

export function Code({ text }: { readonly text: string }) {
  return <pre class="code">{coloured(text)}</pre>;
}

interface CodeFieldProps {
  readonly label: string;
  readonly text: EditedText;
  /** Called for each edit. */
  readonly onText: (text: EditedText) => void;
  readonly readOnly?: boolean;
}

/** A field for text of any length. */
export function CodeField({ label, text, onText, readOnly = false }: CodeFieldProps) {
  const id = useId();
  const opener = useLongEditor(text.length, id);
  if (opener === "loading") return <p class="nothing loading">Loading the editor …</p>;
  if (opener !== undefined) {
    return (
      <div class="value">
        <span aria-hidden="true">{label}</span>
        <div class="code field-of">
          <LongField key={`${label} ${readOnly}`} {...opener} label={label} text={text} onText={onText} readOnly={readOnly} />
        </div>
      </div>
    );
  }
  const isLong = text.length > COLOURED_MAX;
  const value = String(text);
  return (
    <div class="value">
      <label for={id}>{label}</label>
      <div class={`code field-of ${isLong ? "long" : ""}`}>
        {!isLong && (
          <pre aria-hidden="true">
            {coloured(value)}
            {"\n"}
          </pre>
        )}
        <textarea
          id={id}
          rows={isLong ? ROWS : 1}
          spellcheck={false}
          readOnly={readOnly}
          value={value}
          onInput={(event) => onText(event.currentTarget.value)}
        />
      </div>
    </div>
  );
}
