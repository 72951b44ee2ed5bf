/**
 * A button that sends a request which changes something. Hidden in read-only mode. Reports success or failure, and offers the request as
 * curl.
 */
import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { isUnknown } from "../../client/outcome.ts";
import { type ApiCall, asCurl, send } from "../api.ts";
import { readOnly } from "../state.ts";
import { copyCommand } from "./copy-text.ts";
import { Dialog } from "./dialog.tsx";
import { Failure, failureMessage } from "./failure.tsx";
import { toast } from "./toasts.tsx";

interface ActionProps {
  readonly label: string;
  /** The request to send, or a function that creates it, if that takes long. */
  readonly call: ApiCall | (() => ApiCall);
  /** Message shown on success, or a function that derives it from the reply, and throws if that says that nothing was done. */
  readonly done: string | ((reply: unknown) => string);
  readonly danger?: boolean;
  readonly disabled?: boolean;
  readonly onDone?: (reply: unknown) => void;
}

const NO_RESPONSE = "No response was received, so the request may or may not have been carried out. Check before you try again.";

/**
 * Stops a request if its subject is no longer as the dialog has shown it, and says how it differs.
 * @param describe completes "it is", with everything that the user's decision depends on
 */
export function unlessChanged<T>(shown: T, read: () => Promise<T>, describe: (state: T) => string): NonNullable<ApiCall["unless"]> {
  return async () => {
    const [before, now] = [describe(shown), describe(await read())];
    return now === before ? undefined : `it was ${before}, and is now ${now}`;
  };
}

export function Action({ label, call, done, danger = false, disabled = false, onDone }: ActionProps) {
  const [state, setState] = useState<{ readonly isBusy: boolean; readonly error?: unknown }>({ isBusy: false });
  const isShown = useRef(true);
  useEffect(() => () => void (isShown.current = false), []);
  if (readOnly.value === "yes") return null;
  const run = async (): Promise<void> => {
    setState({ isBusy: true });
    let request: ApiCall | undefined;
    try {
      request = callIn(call);
      const reply = await send<unknown>(request);
      toast("done", typeof done === "string" ? done : done(reply));
      setState({ isBusy: false });
      onDone?.(reply);
    } catch (cause) {
      const error = isUnknown(cause) && request?.repeatable !== true ? new Error(NO_RESPONSE) : cause;
      // The user may have closed the dialog, or its row may be gone.
      if (isShown.current) setState({ isBusy: false, error });
      else toast("failed", failureMessage(error));
    }
  };
  return (
    <span class="action">
      <button
        class={danger ? "danger" : "primary"}
        disabled={disabled}
        aria-disabled={state.isBusy} // a disabled button would lose the focus
        onClick={() => void (state.isBusy || run())}
      >
        {label}
      </button>
      <AsCurl call={call} />
      {state.error !== undefined && <Failure error={state.error} />}
    </span>
  );
}

interface ConfirmProps extends ActionProps {
  /** Label of the button that opens the dialog. `label` is for the button that confirms. */
  readonly trigger: string;
  /** Accessible name, if `trigger` alone is unclear without context. Default: `trigger`. */
  readonly triggerName?: string;
  readonly title: string;
  /** What the action will do, and who is affected. */
  readonly children: ComponentChildren;
}

/**
 * An action with a confirmation dialog, because it affects others or cannot be undone. The dialog captures its props when it opens, so the
 * user confirms exactly what is shown even if the page changes.
 */
export function Confirm(props: ConfirmProps) {
  const { trigger, triggerName, danger = true } = props;
  const [captured, setCaptured] = useState<ConfirmProps | undefined>(undefined);
  if (readOnly.value === "yes") return null;
  return (
    <>
      <button type="button" class={danger ? "danger" : ""} aria-label={triggerName} title={triggerName} onClick={() => setCaptured(props)}>
        {trigger}
      </button>
      {captured !== undefined && <Question {...captured} danger={danger} onClose={() => setCaptured(undefined)} />}
    </>
  );
}

function Question({
  trigger: _,
  triggerName: __,
  title,
  children,
  onDone,
  onClose,
  ...action
}: ConfirmProps & { readonly onClose: () => void }) {
  return (
    <Dialog title={title} onClose={onClose}>
      <p>{children}</p>
      <div class="bar">
        <Action
          {...action}
          onDone={(reply) => {
            onClose();
            onDone?.(reply);
          }}
        />
        <button type="button" autofocus onClick={onClose}>
          Cancel
        </button>
      </div>
    </Dialog>
  );
}

const callIn = (call: ActionProps["call"]): ApiCall => (typeof call === "function" ? call() : call);

/** A button that copies a request as a curl command. */
export function AsCurl({ call }: Pick<ActionProps, "call">) {
  return <CopyCurl command={typeof call === "function" ? () => asCurl(call()) : asCurl(call)} />;
}

/** A button that copies curl commands. @param command a function if it takes long to create */
export function CopyCurl({ command }: { readonly command: string | (() => string) }) {
  const isLazy = typeof command === "function";
  const copy = (): Promise<void> => copyCommand(isLazy ? command() : command);
  return (
    <button type="button" class="quiet" title={isLazy ? undefined : command} onClick={() => void copy()}>
      Copy as curl
    </button>
  );
}
