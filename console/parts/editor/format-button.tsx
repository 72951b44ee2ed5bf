/** Formats JSON or YAML in an editor, or shows the syntax error. */
import { useState } from "preact/hooks";
import { formatted } from "../format.ts";
import type { EditedText } from "./long-text.ts";

interface FormatProps {
  readonly text: EditedText;
  readonly onFormatted: (text: string) => void;
}

export function FormatButton({ text, onFormatted }: FormatProps) {
  const [problem, setProblem] = useState<{ readonly of: EditedText; readonly text: string } | undefined>(undefined);
  const run = async (): Promise<void> => {
    try {
      onFormatted(await formatted(String(text)));
    } catch (error) {
      setProblem({ of: text, text: error instanceof Error ? error.message : String(error) });
    }
  };
  return (
    <>
      <button type="button" onClick={() => void run()}>
        Format
      </button>
      {problem?.of === text && (
        <pre class="failure wide" role="alert">
          {problem.text}
        </pre>
      )}
    </>
  );
}
