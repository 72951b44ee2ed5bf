/** A button for a new key or namespace. It asks for a name and opens that page, where the first save creates it. */
import { useState } from "preact/hooks";
import { goTo } from "../../router.tsx";
import { readOnly } from "../../state.ts";
import { Dialog } from "../dialog.tsx";
import { Field, Form } from "../form.tsx";

interface NewItemProps {
  readonly what: string;
  readonly hint: string;
  /** Initial text of the name. */
  readonly begin?: string;
  readonly pathFor: (name: string) => string;
}

export function NewItem({ what, hint, begin = "", pathFor }: NewItemProps) {
  const [name, setName] = useState<string | undefined>(undefined);
  if (readOnly.value === "yes") return null;
  return (
    <>
      <button class="primary" onClick={() => setName(begin)}>
        New {what}
      </button>
      {name !== undefined && (
        <Dialog title={`New ${what}`} onClose={() => setName(undefined)}>
          <Form onSubmit={() => name !== "" && goTo(pathFor(name))}>
            <Field label="Name" mono value={name} onInput={setName} hint={hint} />
            <div class="bar">
              <button class="primary" disabled={name === ""}>
                Continue
              </button>
              <button type="button" onClick={() => setName(undefined)}>
                Cancel
              </button>
            </div>
          </Form>
        </Dialog>
      )}
    </>
  );
}
