/**
 * Restores keys to an earlier revision. The dialog lists all changes. If one of the keys has changed since, nothing is restored, and the
 * dialog shows the new list.
 */
import { useState } from "preact/hooks";
import type { Bytes } from "../../../core/bytes/bytes.ts";
import { keySegment, shown } from "../../key-value.ts";
import { Link } from "../../router.tsx";
import { Action } from "../action.tsx";
import { Nothing, insteadOf } from "../failure.tsx";
import { Name, inText } from "../name.tsx";
import { OpenDialog } from "../open-dialog.tsx";
import { KeyDifference } from "../history/key-difference.tsx";
import { changesIn, diffCall } from "../history/past.ts";
import type { Span } from "../history/past.ts";
import {
  type Plan,
  type Selection,
  type Step,
  type UndoReply,
  changedBetween,
  isDue,
  outcomeText,
  planOf,
  undoCall,
} from "../history/undo-plan.ts";
import { Paged } from "../paged.tsx";
import { usePoll } from "../poll.ts";
import { counted } from "../units.ts";

/** With more keys, their values are compared only on request. */
const COMPARED_MAX = 10;
const CHECK_MS = 30_000;

const ACTIONS = {
  write: "write",
  delete: "delete",
  keepNewer: "keep, because it is newer",
  keepLeased: "leave out, because it belongs to a lease",
  keepRecipe: "keep, because it belongs to a lock, a queue or the like",
} as const;

interface RestoreKeysProps {
  readonly wanted: Selection;
  /** Revision of the earlier state. */
  readonly since: number;
  /** Only the keys that had changed by this revision. Default: all. */
  readonly until?: number;
  /** Description of the keys, for the title. */
  readonly what: string;
  readonly label?: string;
  readonly onDone?: () => void;
}

export function RestoreKeys({ what, label = "Bring back …", ...rest }: RestoreKeysProps) {
  return (
    <OpenDialog trigger={label} title={`Bring ${what} back?`}>
      {(close) => (rest.until === undefined ? <Choices {...rest} close={close} /> : <ChangedBy {...rest} close={close} />)}
    </OpenDialog>
  );
}

type PlannedProps = Omit<RestoreKeysProps, "what" | "label"> & { readonly close: () => void };

function ChangedBy({ wanted, ...rest }: PlannedProps) {
  const call = diffCall(wanted, { from: rest.since, to: rest.until }, "keysOnly");
  const polled = usePoll((signal) => changesIn(call, signal), Infinity, call.path);
  if (polled.value === undefined) return insteadOf(polled, "the keys") ?? null;
  return <Choices wanted={{ ...wanted, only: polled.value.map(({ key }) => key) }} {...rest} />;
}

/** A folder keeps its newer keys, unless the user asks otherwise. */
function Choices({ wanted, ...rest }: PlannedProps) {
  const [keepNewer, setKeepNewer] = useState(true);
  // The list on the page can change while the dialog is open.
  const [selection] = useState(wanted);
  if ("key" in selection) return <Planned wanted={selection} {...rest} />;
  return (
    <>
      <p>
        <label>
          <input type="checkbox" checked={keepNewer} onChange={(event) => setKeepNewer(event.currentTarget.checked)} /> Keep the keys that
          were created since
        </label>
      </p>
      <Planned key={String(keepNewer)} wanted={{ ...selection, keepNewer }} {...rest} />
    </>
  );
}

function Planned({ wanted, since, onDone, close }: PlannedProps) {
  const polled = usePoll((signal) => planOf(wanted, since, signal), Infinity, since);
  const [later, setLater] = useState<{ readonly plan: Plan; readonly changed: ReadonlySet<Bytes> } | undefined>(undefined);
  const plan = later?.plan ?? polled.value;
  if (plan === undefined) return insteadOf(polled, "what would change") ?? null;
  if (!plan.steps.some(isDue)) return <NothingDue steps={plan.steps} />;
  // The store checks this too, but does not say what has changed.
  const unless = async (): Promise<string | undefined> => {
    const signal = AbortSignal.timeout(CHECK_MS);
    const now = await planOf(wanted, since, signal);
    const changed = await changedBetween(wanted, plan, now, signal);
    if (changed[0] === undefined) return undefined;
    setLater({ plan: now, changed: new Set(changed) });
    const names = changed.length === 1 ? `${inText(shown(changed[0]))} has` : `${counted(changed.length, "key")} have`;
    return `${names} changed in the meantime. Check the new list above`;
  };
  const isChanged = ({ key }: Step): boolean => later?.changed.has(key) === true;
  const steps = plan.steps.toSorted((a, b) => Number(isChanged(b)) - Number(isChanged(a)));
  const span = { from: since, to: plan.revision };
  return (
    <>
      <Summary plan={plan} since={since} />
      <Paged key={plan.revision} items={steps} what="key">
        {(page) => (
          <ul class="plan">
            {page.map((step) => (
              <Planning key={step.key} step={step} span={span} isChanged={isChanged(step)} isCompared={steps.length <= COMPARED_MAX} />
            ))}
          </ul>
        )}
      </Paged>
      <div class="bar">
        <Action
          label="Bring back"
          call={{ ...undoCall(wanted, since, { revision: plan.revision }), unless }}
          done={(reply) => outcomeText(reply as UndoReply)}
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

function NothingDue({ steps: [first, ...others] }: Pick<Plan, "steps">) {
  if (first === undefined) return <Nothing>All is as it was then.</Nothing>;
  return (
    <Nothing>
      Nothing can be brought back: what has changed {first.action === "keepNewer" ? "is newer" : "belongs to a lease, a lock or a queue"}.{" "}
      {first.action === "keepLeased" && others.length === 0 && (
        <Link to={`keys/key/${keySegment(first.key)}`}>Restore it with a new time to live</Link>
      )}
    </Nothing>
  );
}

function Summary({ plan: { steps, transactions }, since }: { readonly plan: Plan; readonly since: number }) {
  const due = steps.filter(isDue).length;
  const deleted = steps.filter(({ action }) => action === "delete").length;
  const leased = steps.filter(({ action }) => action === "keepLeased").length;
  return (
    <p>
      {counted(due, "key")} {due === 1 ? "becomes as it was" : "become as they were"} at revision {since},{" "}
      {transactions === 1 ? "all at once" : `in ${transactions} transactions because of their size. Clients can see the states in between`}.{" "}
      {deleted > 0 && <strong>This deletes {counted(deleted, "key")} that did not exist then. </strong>}
      {leased > 0 && `It leaves out ${counted(leased, "key")} with a time to live or a lease. `}
      You can take that back in the same way.
    </p>
  );
}

const TONES = { write: "good", delete: "bad", keepNewer: "", keepLeased: "", keepRecipe: "" } as const;

interface PlanningProps {
  readonly step: Step;
  readonly span: Span;
  /** Whether the key has changed since the previous list. */
  readonly isChanged: boolean;
  /** Whether the values are compared without a request. */
  readonly isCompared: boolean;
}

function Planning({ step, span, isChanged, isCompared }: PlanningProps) {
  const { key, action } = step;
  const [isOpen, setOpen] = useState(isCompared);
  const isConfig = action === "keepRecipe" && key.startsWith("/quorate/config/");
  const title = (
    <>
      <span class={`tag ${TONES[action]}`}>{isConfig ? "keep: bring it back under Configuration" : ACTIONS[action]}</span>{" "}
      <span class="mono">
        <Name text={shown(key)} />
      </span>{" "}
      {isChanged && <span class="tag warn">changed in the meantime</span>}
    </>
  );
  if (!isDue(step)) return <li>{title}</li>;
  return (
    <li>
      <details open={isOpen} onToggle={(event) => setOpen(event.currentTarget.open)}>
        <summary>{title}</summary>
        {isOpen && <KeyDifference name={key} span={span} isUndo />}
      </details>
    </li>
  );
}
