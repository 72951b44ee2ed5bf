/** A button that merges the user's edit with a concurrent one, and lets the user resolve conflicts. */
import { useMemo, useState } from "preact/hooks";
import { Nothing } from "../failure.tsx";
import { type Choice, isConflict, merge, mergedText } from "./merge.ts";
import { OpenDialog } from "../open-dialog.tsx";
import { counted } from "../units.ts";

interface MergeProps {
  /** The common ancestor of both edits. */
  readonly base: string;
  readonly mine: string;
  readonly theirs: string;
  readonly onMerged: (text: string) => void;
}

/** If theirs changes again, the choices are reset, because they may belong to other conflicts. */
export function Merge(props: MergeProps) {
  return (
    <OpenDialog trigger="Merge …" title="Merge both versions">
      {(close) => <Merging key={props.theirs} {...props} close={close} />}
    </OpenDialog>
  );
}

const CHOICES = { mine: "Mine", theirs: "Theirs", both: "Both" } as const;

function Merging({ base, mine, theirs, onMerged, close }: MergeProps & { readonly close: () => void }) {
  const hunks = useMemo(() => merge(base, mine, theirs), [base, mine, theirs]);
  const [choices, setChoices] = useState<readonly (Choice | undefined)[]>([]);
  if (hunks === undefined) return <Nothing>The versions are too different to merge. Choose one of them.</Nothing>;
  const conflicts = hunks.filter(isConflict);
  const isDone = conflicts.every((_, at) => choices[at] !== undefined);
  return (
    <>
      <p>
        {conflicts.length === 0
          ? "You have changed different lines, so both edits can be kept."
          : `Both of you have changed ${counted(conflicts.length, "place")}. Everything else is merged already.`}
      </p>
      <div class="conflicts">
        {conflicts.map((conflict, at) => (
          <fieldset key={at} class="card">
            <legend class="hidden">Place {at + 1}</legend>
            {(["mine", "theirs"] as const).map((side) => (
              <pre key={side} class={`code ${choices[at] === side || choices[at] === "both" ? "chosen" : ""}`}>
                <small>{CHOICES[side]}</small>
                {"\n"}
                {conflict[side].length === 0 ? <em>deleted</em> : conflict[side].join("\n")}
              </pre>
            ))}
            <div class="bar">
              {(Object.keys(CHOICES) as Choice[]).map((choice) => (
                <label key={choice}>
                  <input
                    type="radio"
                    name={`conflict-${at}`}
                    checked={choices[at] === choice}
                    onChange={() => setChoices(conflicts.map((_, n) => (n === at ? choice : choices[n])))}
                  />{" "}
                  {CHOICES[choice]}
                </label>
              ))}
            </div>
          </fieldset>
        ))}
      </div>
      <div class="bar">
        <button
          type="button"
          class="primary"
          disabled={!isDone}
          onClick={() => {
            close();
            onMerged(mergedText(hunks, choices as readonly Choice[]));
          }}
        >
          Merge
        </button>
        <button type="button" onClick={close}>
          Cancel
        </button>
      </div>
      <small>Nothing is saved yet: you see the result in the editor.</small>
    </>
  );
}
