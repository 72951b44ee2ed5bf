/** A button that opens a dialog with a form. Hidden in read-only mode. */
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { readOnly } from "../state.ts";
import { Dialog } from "./dialog.tsx";

interface OpenDialogProps {
  /** Label of the button. */
  readonly trigger: string;
  readonly title: string;
  /** Whether this is the main action of the page. */
  readonly isMain?: boolean;
  /** Whether the action affects others or cannot be undone. */
  readonly isDangerous?: boolean;
  readonly children: (close: () => void) => ComponentChildren;
}

export function OpenDialog({ trigger, title, isMain = false, isDangerous = false, children }: OpenDialogProps) {
  const [isOpen, setOpen] = useState(false);
  if (readOnly.value === "yes") return null;
  const close = (): void => setOpen(false);
  return (
    <>
      <button type="button" class={isMain ? "primary" : isDangerous ? "danger" : ""} onClick={() => setOpen(true)}>
        {trigger}
      </button>
      {isOpen && (
        <Dialog title={title} onClose={close}>
          {children(close)}
        </Dialog>
      )}
    </>
  );
}
