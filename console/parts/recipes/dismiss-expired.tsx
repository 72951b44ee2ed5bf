/** Removes all services of which only expired instances are left, with one request for each. */
import { useRef, useState } from "preact/hooks";
import { isReason } from "../../../core/errors.ts";
import { asCurl, send } from "../../api.ts";
import { readOnly } from "../../state.ts";
import { CopyCurl } from "../action.tsx";
import { Dialog } from "../dialog.tsx";
import { Failure, failureMessage } from "../failure.tsx";
import { inText } from "../name.tsx";
import { toast } from "../toasts.tsx";
import { counted } from "../units.ts";
import { forgetExpired } from "./service-history.ts";

/** Services that a sentence names. */
const NAMED_MAX = 10;

function namesText(names: readonly string[]): string {
  const others = names.length > NAMED_MAX ? [`${names.length - NAMED_MAX} more`] : [];
  return new Intl.ListFormat("en").format([...names.slice(0, NAMED_MAX).map((name) => inText(name)), ...others]);
}

/** @param names the services that can be removed now */
export function DismissExpired({ names }: { readonly names: readonly string[] }) {
  const [shown, setShown] = useState<readonly string[] | undefined>(undefined);
  // Closing the dialog also cancels the requests that are left.
  const current = useRef(names);
  current.current = shown === undefined ? [] : names;
  if (readOnly.value === "yes") return null;
  return (
    <>
      {names.length > 0 && (
        <button type="button" class="danger" onClick={() => setShown(names)}>
          Remove {counted(names.length, "expired service")} …
        </button>
      )}
      {shown !== undefined && (
        <Question names={shown} isStillExpired={(name) => current.current.includes(name)} onClose={() => setShown(undefined)} />
      )}
    </>
  );
}

interface QuestionProps {
  /** What the user confirms. A service that expires later is not among them. */
  readonly names: readonly string[];
  readonly isStillExpired: (name: string) => boolean;
  readonly onClose: () => void;
}

function Question({ names, isStillExpired, onClose }: QuestionProps) {
  const [state, setState] = useState<{ readonly isBusy: boolean; readonly error?: Error }>({ isBusy: false });
  const run = async (): Promise<void> => {
    setState({ isBusy: true });
    const { removed, failed, error } = await removeEach(names, isStillExpired);
    if (removed > 0 || failed.length === 0) toast("done", `Removed ${counted(removed, "expired service")}.`);
    if (failed.length === 0) onClose();
    else setState({ isBusy: false, error: new Error(`Could not remove ${namesText(failed)}: ${failureMessage(error)}`) });
  };
  return (
    <Dialog title={`Remove ${counted(names.length, "expired service")}?`} onClose={onClose}>
      <p>
        This removes the expired instances of {namesText(names)}, and ends their warnings. Services stay if they are required or asked for,
        or if they have an instance or have lost one within five minutes.
      </p>
      {state.error !== undefined && <Failure error={state.error} />}
      <div class="bar">
        <button class="danger" aria-disabled={state.isBusy} onClick={() => void (state.isBusy || run())}>
          Remove
        </button>
        <CopyCurl command={() => names.map((name) => asCurl(forgetExpired(name))).join("\n")} />
        <button type="button" autofocus onClick={onClose}>
          Cancel
        </button>
      </div>
    </Dialog>
  );
}

interface Removal {
  readonly removed: number;
  readonly failed: readonly string[];
  /** The last one. */
  readonly error?: unknown;
}

async function removeEach(names: readonly string[], isStillExpired: (name: string) => boolean): Promise<Removal> {
  const failed: string[] = [];
  let [removed, refusal] = [0, undefined as unknown];
  for (const [at, name] of names.entries()) {
    if (!isStillExpired(name)) continue;
    try {
      await send(forgetExpired(name));
      removed++;
    } catch (error) {
      // Permissions differ between services. Any other error would be repeated for each.
      if (!isReason(error, "permissionDenied")) return { removed, failed: [...failed, ...names.slice(at)], error };
      failed.push(name);
      refusal = error;
    }
  }
  return { removed, failed, error: refusal };
}
