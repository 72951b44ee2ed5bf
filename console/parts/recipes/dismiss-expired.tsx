/** Removes all services of which only expired instances are left, with one request for each. */
import { useRef, useState } from "preact/hooks";
import { isReason } from "../../../core/errors.ts";
import { asCurl, send } from "../../api.ts";
import { readOnly } from "../../state.ts";
import { CopyCurl } from "../action.tsx";
import { Dialog } from "../dialog.tsx";
import { Failure, failureMessage } from "../failure.tsx";
import { Name, inText } from "../name.tsx";
import { Paged } from "../paged.tsx";
import { toast } from "../toasts.tsx";
import { counted } from "../units.ts";
import { healthOf } from "./service-health.ts";
import { forgetExpired, readServiceRecords } from "./service-history.ts";

/** Services that a sentence or a page of the list names. */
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
    const { removed, kept, failed, error } = await removeEach(names, isStillExpired);
    if (removed > 0) toast("done", `Removed ${counted(removed, "expired service")}.`);
    const problems = [
      ...(kept.length === 0 ? [] : [`Skipped ${namesText(kept)}: in use again, or already removed.`]),
      ...(failed.length === 0 ? [] : [`Could not remove ${namesText(failed)}: ${failureMessage(error)}`]),
    ];
    if (problems.length === 0) onClose();
    else setState({ isBusy: false, error: new Error(problems.join(" ")) });
  };
  return (
    <Dialog title={`Remove ${counted(names.length, "expired service")}?`} onClose={onClose}>
      <p>
        This removes the expired instances of these services, and ends their warnings. Services stay if they are required or asked for, or
        if they have an instance or have lost one within five minutes.
      </p>
      <Paged items={names} what="service" rows={NAMED_MAX}>
        {(shown) => (
          <ul class="mono names">
            {shown.map((name) => (
              <li key={name}>
                <Name text={name} />
              </li>
            ))}
          </ul>
        )}
      </Paged>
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
  removed: number;
  /** Those that can no longer be removed. */
  readonly kept: string[];
  readonly failed: string[];
  /** The last one. */
  error?: unknown;
}

/** The page polls the records, so it may not yet know of a caller or a requirement. */
async function readDismissible(): Promise<ReadonlySet<string>> {
  return new Set(healthOf([], await readServiceRecords()).flatMap(({ name, isDismissible }) => (isDismissible ? name : [])));
}

async function removeEach(names: readonly string[], isStillExpired: (name: string) => boolean): Promise<Removal> {
  const result: Removal = { removed: 0, kept: [], failed: [] };
  let dismissible: ReadonlySet<string> | undefined;
  for (const [at, name] of names.entries()) {
    try {
      dismissible ??= await readDismissible();
      if (dismissible.has(name) && isStillExpired(name)) {
        await send(forgetExpired(name));
        result.removed++;
      } else result.kept.push(name);
    } catch (error) {
      // Permissions differ between services. Any other error would be repeated for each.
      if (!isReason(error, "permissionDenied")) return { ...result, failed: [...result.failed, ...names.slice(at)], error };
      result.failed.push(name);
      result.error = error;
    }
  }
  return result;
}
