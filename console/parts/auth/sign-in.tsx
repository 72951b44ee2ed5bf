/** Signing in with a user name and password or with a token, and signing out. */
import { useState } from "preact/hooks";
import { signingIn, token, user } from "../../state.ts";
import { Dialog } from "../dialog.tsx";
import { forgetDrafts, unsaved } from "../editor/drafts.ts";
import { Failure } from "../failure.tsx";
import { Field, Form } from "../form.tsx";
import { logIn } from "./log-in.ts";

export function SignIn() {
  const [fields, setFields] = useState({ name: user.value, password: "", token: "" });
  const [error, setError] = useState<unknown>(undefined);
  const submit = async (): Promise<void> => {
    const { name, password } = fields;
    try {
      const enteredToken = fields.token.trim();
      const fresh = enteredToken || (await logIn(name, password));
      user.value = enteredToken === "" ? name : "";
      token.value = fresh;
      signingIn.value = false;
    } catch (failure) {
      setError(failure);
    }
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
  const signOut = (): void => {
    forgetDrafts();
    user.value = "";
    token.value = "";
  };
  return (
    <>
      <button onClick={() => (unsaved.value.length > 0 ? setConfirming(true) : signOut())}>Sign out</button>
      {isConfirming && (
        <Dialog title="Sign out?" onClose={() => setConfirming(false)}>
          <p>Your unsaved changes will be lost: {unsaved.value.map(([, { title }]) => title).join(", ")}.</p>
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
