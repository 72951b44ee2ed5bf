/** Line-by-line difference between two texts, with a few lines of context. */
import { useState } from "preact/hooks";
import { isJson, spacedJson } from "../format.ts";
import { counted } from "../units.ts";
import { diffPreview } from "./bounded-diff.ts";
import { CutCode } from "./cut-code.tsx";
import { type EditedText, LONG } from "./long-text.ts";

/** Lines that are shown at first. */
const LINES_MAX = 500;

interface DifferenceProps {
  readonly title: string;
  readonly before: string;
  readonly after: string;
}

const isLineOfJson = (text: string): boolean => !text.trimEnd().includes("\n") && isJson(text);

export function Difference({ title, ...texts }: DifferenceProps) {
  const [isWhole, setWhole] = useState(false);
  // Format JSON that is on a single line. Otherwise the difference would be one long line.
  const areLines = isLineOfJson(texts.before) && isLineOfJson(texts.after);
  const spaced = areLines ? { before: spacedJson(texts.before), after: spacedJson(texts.after) } : texts;
  const { before, after } = spaced.before === spaced.after ? texts : spaced;
  // Report a missing line break at the end only if the other text has one.
  const end = before.endsWith("\n") || after.endsWith("\n") ? "" : "\n";
  const [old, fresh] = [before, after].map((text) => (text === "" ? "" : text + end)) as [string, string];
  const lines = diffPreview(old, fresh);
  const isCut = !isWhole && lines !== undefined && lines.length > LINES_MAX;
  return (
    <figure>
      <figcaption>{title}</figcaption>
      {lines === undefined ? (
        <>
          <p class="nothing">The texts are too different to compare.</p>
          <Side title="Before" text={texts.before} />
          <Side title="After" text={texts.after} />
        </>
      ) : (
        <pre class="diff" tabIndex={0}>
          {(isCut ? lines.slice(0, LINES_MAX) : lines).map((line, at) => {
            if (line.startsWith("\\")) return <small key={at}>{"  (no newline at end)\n"}</small>;
            const text = `${line.charAt(0)} ${line.slice(1)}\n`;
            if (line.startsWith("+")) return <ins key={at}>{text}</ins>;
            if (line.startsWith("-")) return <del key={at}>{text}</del>;
            return <span key={at}>{text}</span>;
          })}
        </pre>
      )}
      {isCut && (
        <button type="button" onClick={() => setWhole(true)}>
          Show {counted(lines.length - LINES_MAX, "more line")}
        </button>
      )}
    </figure>
  );
}

function Side({ title, text }: { readonly title: string; readonly text: string }) {
  return (
    <details>
      <summary>{title}</summary>
      <CutCode text={text} />
    </details>
  );
}

interface ChangesProps {
  readonly title: string;
  readonly before: EditedText;
  readonly after: EditedText;
}

/** Preview of a save. Long texts are slow to diff, so they are compared only on request. */
export function Changes({ title, before, after }: ChangesProps) {
  const [compared, setCompared] = useState<EditedText | undefined>(undefined);
  const isLong = Math.max(before.length, after.length) > LONG;
  if (!isLong || compared === after) return <Difference title={title} before={String(before)} after={String(after)} />;
  return (
    <button type="button" onClick={() => setCompared(after)}>
      Show unsaved changes
    </button>
  );
}
