/** The beginning of a text that is slow to lay out, and all of it on request. */
import { useState } from "preact/hooks";
import { Code } from "../code.tsx";
import { counted } from "../units.ts";

/** Characters that are shown at first. */
const SHOWN_MAX = 20_000;

export function CutCode({ text }: { readonly text: string }) {
  const [isWhole, setWhole] = useState(false);
  if (isWhole || text.length <= SHOWN_MAX) return <Code text={text} />;
  return (
    <>
      <Code text={`${text.slice(0, SHOWN_MAX)} …`} />
      <div class="bar">
        <button type="button" onClick={() => setWhole(true)}>
          Show all {counted(text.length, "character")}
        </button>
      </div>
    </>
  );
}
