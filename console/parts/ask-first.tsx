/** A button for a change within the page, which asks first if something would be lost. For requests, see `Confirm`. */
import type { ComponentChildren } from "preact";
import { OpenDialog } from "./open-dialog.tsx";

interface AskFirstProps {
  readonly label: string;
  /** undefined: there is nothing to lose, and the button acts at once. */
  readonly question: string | undefined;
  readonly onClick: () => void;
  /** What would be lost. */
  readonly children: ComponentChildren;
}

export function AskFirst({ label, question, onClick, children }: AskFirstProps) {
  if (question === undefined) return <button onClick={onClick}>{label}</button>;
  return (
    <OpenDialog trigger={label} title={question}>
      {(close) => (
        <>
          <p>{children}</p>
          <div class="bar">
            <button
              class="danger"
              onClick={() => {
                close();
                onClick();
              }}
            >
              {label}
            </button>
            <button autofocus onClick={close}>
              Cancel
            </button>
          </div>
        </>
      )}
    </OpenDialog>
  );
}
