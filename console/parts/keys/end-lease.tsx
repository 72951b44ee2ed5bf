/** Revokes a lease after showing the keys that this deletes. If it has other keys by then, nothing is revoked, and it shows those. */
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { v3Write } from "../../api.ts";
import { bytesOf, shown } from "../../key-value.ts";
import { token } from "../../state.ts";
import { Action } from "../action.tsx";
import { insteadOf } from "../failure.tsx";
import { readLeaseStatus } from "./lease-countdown.tsx";
import { Name } from "../name.tsx";
import { OpenDialog } from "../open-dialog.tsx";
import { Paged } from "../paged.tsx";
import { usePoll } from "../poll.ts";
import { counted } from "../units.ts";

/** Names per page. */
const ROWS = 10;

interface EndLeaseProps {
  /** Decimal ID. */
  readonly id: string;
  /** Label of the button that opens the dialog. `label` is for the button that confirms. */
  readonly trigger: string;
  readonly title: string;
  readonly label: string;
  readonly done: string;
  readonly onDone?: () => void;
  /** Consequences, besides the deleted keys. */
  readonly children: ComponentChildren;
}

export function EndLease({ trigger, title, ...ending }: EndLeaseProps) {
  return (
    <OpenDialog trigger={trigger} title={title} isDangerous>
      {(close) => <Ending {...ending} close={close} />}
    </OpenDialog>
  );
}

function Ending({ id, label, done, onDone, children, close }: Omit<EndLeaseProps, "trigger" | "title"> & { readonly close: () => void }) {
  const polled = usePoll((signal) => readLeaseStatus(id, signal), Infinity, id);
  const [later, setLater] = useState<readonly string[] | undefined>(undefined);
  const { value: status } = polled;
  if (status === undefined) return insteadOf(polled, "the lease") ?? null;
  const first = new Set(status.keys);
  const keys = (later ?? status.keys).toSorted((a, b) => Number(first.has(a)) - Number(first.has(b)));
  const unless = async (): Promise<string | undefined> => {
    const now = await readLeaseStatus(id, AbortSignal.timeout(10_000));
    if (now.keys.toSorted().join() === keys.toSorted().join()) return undefined;
    setLater(now.keys);
    return `the lease now has ${counted(now.keys.length, "key")}, as listed above`;
  };
  return (
    <>
      <p>
        {keys.length === 0 ? "No keys are attached to this lease." : `This deletes ${counted(keys.length, "key")}:`}
        {keys.length > 0 && token.value !== "" && " (Keys that you may not read are not listed.)"}
      </p>
      {keys.length > 0 && (
        <Paged items={keys} what="key" rows={ROWS}>
          {(page) => (
            <ul class="mono names">
              {page.map((key) => (
                <li key={key}>
                  <Name text={shown(bytesOf(key))} /> {!first.has(key) && <span class="tag warn">new</span>}
                </li>
              ))}
            </ul>
          )}
        </Paged>
      )}
      <p>{children}</p>
      <div class="bar">
        <Action
          label={label}
          danger
          call={{ ...v3Write("lease/revoke", { ID: id }), unless }}
          done={done}
          onDone={() => {
            close();
            onDone?.();
          }}
        />
        <button type="button" autofocus onClick={close}>
          Cancel
        </button>
      </div>
    </>
  );
}
