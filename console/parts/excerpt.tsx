/** A text of any length in a table, where only a few lines fit. A dialog shows all of it. */
import { useState } from "preact/hooks";
import { copyText } from "./copy-text.ts";
import { Dialog } from "./dialog.tsx";
import { Name } from "./name.tsx";

/** Characters that fit into the narrowest column. */
const FITTING = 60;
const SHOWN_MAX = 200;

export function Excerpt({ text }: { readonly text: string }) {
  const [isOpen, setOpen] = useState(false);
  if (text.length <= FITTING && !text.includes("\n")) return <Name text={text} />;
  return (
    <>
      <Name text={text.length > SHOWN_MAX ? `${text.slice(0, SHOWN_MAX)} …` : text} />{" "}
      <button type="button" class="quiet show-all" onClick={() => setOpen(true)}>
        Show all
      </button>
      {isOpen && (
        <Dialog title="Full text" onClose={() => setOpen(false)}>
          <pre class="code" tabIndex={0}>
            {text}
          </pre>
          <div class="bar">
            <button type="button" onClick={() => void copyText(text, "Text copied.")}>
              Copy
            </button>
          </div>
        </Dialog>
      )}
    </>
  );
}
