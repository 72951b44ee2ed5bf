/** The difference between the values that one key had in two states. */
import { useState } from "preact/hooks";
import { type Bytes, EMPTY } from "../../../core/bytes/bytes.ts";
import { shown } from "../../key-value.ts";
import { Difference } from "../editor/difference.tsx";
import { Nothing, insteadOf } from "../failure.tsx";
import { usePoll } from "../poll.ts";
import { type Span, changesIn, diffCall } from "./past.ts";

/** Longer values are compared only on request. */
const COMPARED_BYTES_MAX = 20_000;

interface KeyDifferenceProps {
  readonly name: Bytes;
  readonly span: Span;
  /** Whether to show the change from the later state to the earlier one. */
  readonly isUndo?: boolean;
}

export function KeyDifference({ name, span, isUndo = false }: KeyDifferenceProps) {
  const [isRequested, setRequested] = useState(false);
  const call = diffCall({ key: name }, span);
  const polled = usePoll((signal) => changesIn(call, signal), Infinity, call.path);
  const { value } = polled;
  if (value === undefined) return insteadOf(polled, "the values") ?? null;
  const [change] = value;
  if (change === undefined) return <Nothing>The value is the same.</Nothing>;
  if (change.before === change.after) return <Nothing>The value is the same, but its content type or lease is not.</Nothing>;
  const [before = EMPTY, after = EMPTY] = isUndo ? [change.after, change.before] : [change.before, change.after];
  if (isRequested || Math.max(before.length, after.length) <= COMPARED_BYTES_MAX)
    return <Difference title={isUndo ? "What changes" : `Since revision ${span.from}`} before={shown(before)} after={shown(after)} />;
  return (
    <div class="bar">
      <button type="button" onClick={() => setRequested(true)}>
        Compare the long values
      </button>
    </div>
  );
}
