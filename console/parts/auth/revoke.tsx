/** Revokes one scoped token, or all. Each namespace has its own tokens, so the default store's console covers them too, as the CLI does. */
import { useState } from "preact/hooks";
import { isScopedToken } from "../../../client/tokens/tokens.ts";
import { isQuorateError } from "../../../core/errors.ts";
import { type ApiCall, send, storeUrl } from "../../api.ts";
import { NAMESPACE } from "../../base.ts";
import { farewell } from "../../state.ts";
import { Action, Confirm } from "../action.tsx";
import { failureMessage } from "../failure.tsx";
import { Field, Form } from "../form.tsx";
import { DEFAULT_STORE, namespaceNames } from "../namespaces/namespaces.ts";
import { usePoll } from "../poll.ts";
import { unlessListChanged } from "./reads.ts";

const EVERY_MS = 3_000;
const REVOKE = { method: "POST", path: "/v1/tokens/revoke", repeatable: true } as const;
const REVOKE_ALL = { method: "POST", path: "/v1/tokens/void", repeatable: true } as const;
const HERE = NAMESPACE === undefined ? "the default store" : `the namespace ${NAMESPACE}`;

/** The namespaces that this console covers besides its own store. @throws QuorateError if they cannot be listed */
async function otherStores(signal?: AbortSignal): Promise<readonly string[]> {
  if (NAMESPACE !== undefined) return [];
  try {
    return (await namespaceNames(signal)).filter((name) => name !== DEFAULT_STORE);
  } catch (error) {
    if (isQuorateError(error) && error.details["httpStatus"] === 404) return []; // the server has no namespaces
    throw error;
  }
}

/** Goes on after a refusal, because stopping would leave more tokens valid. @throws Error with the names of those that have refused */
async function sendToAll(call: ApiCall, namespaces: readonly string[]): Promise<void> {
  const failed: string[] = [];
  for (const name of namespaces) await send({ ...call, at: storeUrl(name) }).catch(() => failed.push(name));
  // Last, because revoking all tokens of the default store ends the session.
  await send(call).catch((error: unknown) => {
    if (failed.length === namespaces.length) throw error;
    throw new Error(`Revoked only in ${namespaces.filter((name) => !failed.includes(name)).join(", ")}. ${failureMessage(error)}`);
  });
  if (failed.length === 0) return;
  const text = `Revoked everywhere except in ${failed.join(", ")}. Repeat it in the console of each of those namespaces.`;
  if (call === REVOKE_ALL) farewell.value = { text }; // the dialog closes with the session
  throw new Error(text);
}

export function Revoke() {
  const { value, error } = usePoll(otherStores, EVERY_MS);
  const others = value ?? [];
  const isLoading = value === undefined && error === undefined;
  const everywhere = (call: ApiCall): ApiCall => ({
    ...call,
    ...(value !== undefined && { unless: unlessListChanged("the namespaces", others, otherStores) }),
    also: { at: others.map(storeUrl), send: () => sendToAll(call, others) },
  });
  const places =
    others.length === 0 ? HERE : `${HERE} and ${others.length === 1 ? "the namespace" : "the namespaces"} ${others.join(", ")}`;
  const limit = value === undefined ? " The tokens of apps and other namespaces stay valid, because you cannot list those." : "";
  const [text, setText] = useState("");
  const sent = text.trim();
  const isWhole = isScopedToken(sent);
  return (
    <>
      <Form>
        <div class="bar">
          <Field label="Token or ID" mono value={text} onInput={setText} />
          <Action
            label="Revoke token"
            call={isWhole ? { ...REVOKE, body: { token: sent } } : everywhere({ ...REVOKE, body: { id: sent } })}
            // The store keeps no list of tokens, so it cannot tell whether an ID is one of its own.
            done={isWhole ? "Revoked the token." : `Revoked this ID in ${places}. A token that was issued elsewhere stays valid.`}
            disabled={sent === "" || isLoading}
            onDone={() => setText("")}
          />
        </div>
      </Form>
      {!isLoading && (
        <Confirm
          trigger="Revoke all tokens …"
          title="Revoke all scoped tokens?"
          label="Revoke all"
          call={everywhere(REVOKE_ALL)}
          done={`Revoked all scoped tokens of ${places}.${limit}`}
        >
          All apps, links and browsers that use a scoped token of {places} lose access immediately. Users who have signed in to the console
          there must sign in again.{limit}
        </Confirm>
      )}
    </>
  );
}
