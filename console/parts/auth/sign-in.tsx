/** Signing in with a user name and password or with a token, and signing out. */
import { useRef, useState } from "preact/hooks";
import { farewell, refusal, signingIn, token, user } from "../../state.ts";
import { Dialog } from "../dialog.tsx";
import { unsaved } from "../editor/drafts.ts";
import { Failure } from "../failure.tsx";
import { Field, Form } from "../form.tsx";
import { logIn } from "./log-in.ts";
import { beginSession, signOut, signedInStores } from "./session.ts";
import { isRefused } from "./shared-session.ts";

export function SignIn() {
  const [fields, setFields] = useState({ name: user.value, password: "", token: "" });
  const [error, setError] = useState<unknown>(undefined);
  const isBusy = useRef(false);
  const submit = async (): Promise<void> => {
    if (isBusy.current) return; // a second session would replace the first without ending it
    isBusy.current = true;
    const { name, password } = fields;
    try {
      const pasted = fields.token.trim();
      if (pasted !== "" && (await isRefused(pasted))) throw new Error("This store does not accept the token.");
      beginSession(pasted || (await logIn(name, password)), pasted === "" ? name : "");
      signingIn.value = false;
    } catch (failure) {
      setError(failure);
    }
    isBusy.current = false;
  };
  return (
    <Dialog title="Sign in" onClose={() => (signingIn.value = false)}>
      <Form onSubmit={() => void submit()}>
        <Field label="User" autocomplete="username" value={fields.name} onInput={(name) => setFields({ ...fields, name })} />
        <Field
          label="Password"
          type="password"
          autocomplete="current-password"
          value={fields.password}
          onInput={(password) => setFields({ ...fields, password })}
        />
        <Field
          label="Or a token"
          type="password"
          hint="For example, from the Access page. Replaces user name and password."
          value={fields.token}
          onInput={(enteredToken) => setFields({ ...fields, token: enteredToken })}
        />
        {token.value !== "" && unsaved.value.length > 0 && (
          <p>
            {user.value === "" ? "Signing in discards the unsaved changes." : `Unsaved changes are kept only if ${user.value} signs in.`}
          </p>
        )}
        {error !== undefined && <Failure error={error} />}
        <div class="bar">
          <button class="primary">Sign in</button>
          <button type="button" onClick={() => (signingIn.value = false)}>
            Cancel
          </button>
        </div>
      </Form>
    </Dialog>
  );
}

/** Signing out discards unsaved changes, so it asks for confirmation if there are any. */
export function SignOut() {
  const [isConfirming, setConfirming] = useState(false);
  return (
    <>
      <button onClick={() => (unsaved.value.length > 0 ? setConfirming(true) : signOut())}>Sign out</button>
      {isConfirming && (
        <Dialog title="Sign out?" onClose={() => setConfirming(false)}>
          <p>
            Your unsaved changes will be lost{refusal.value === undefined && `: ${unsaved.value.map(([, { title }]) => title).join(", ")}`}.
          </p>
          <div class="bar">
            <button class="danger" onClick={signOut}>
              Sign out
            </button>
            <button autofocus onClick={() => setConfirming(false)}>
              Cancel
            </button>
          </div>
        </Dialog>
      )}
    </>
  );
}

/** Without a session for this store. The tab must not look signed out while it has one for another. */
export function SignedOut() {
  const others = signedInStores();
  return (
    <>
      <button onClick={() => (signingIn.value = true)}>Sign in</button>
      {others.length > 0 && (
        <>
          <span class="who">Still signed in to {others.join(", ")}</span>
          <SignOut />
        </>
      )}
    </>
  );
}

/** What has become of the last session, if that is more than its end. */
export function FarewellNotice() {
  if (farewell.value === undefined) return null;
  const { text, retry } = farewell.value;
  return (
    <p class="notice" role="status" data-farewell>
      {text} {retry !== undefined && <button onClick={retry}>Try again</button>}
    </p>
  );
}
