/** Scoped tokens: a form to create one, and the ways to revoke them. */
import { signal } from "@preact/signals";
import { useRef, useState } from "preact/hooks";
import type { ReplyOf } from "../../../core/api/v1/reply-types.ts";
import { copyText } from "../copy-text.ts";
import { readOnly } from "../../state.ts";
import { Action } from "../action.tsx";
import { Nothing } from "../failure.tsx";
import { Choice, Form } from "../form.tsx";
import { useEntryFields } from "./entry-fields.tsx";
import { Revoke } from "./revoke.tsx";
import { sessionCount } from "./session.ts";

const TTLS = { "15m": "15 minutes", "1h": "1 hour", "12h": "12 hours", "7d": "7 days", "30d": "30 days" };

type Given = ReplyOf<"POST /v1/tokens">;

/** Newest first. The store cannot show a token again, so each stays until it is dismissed or its user leaves. */
const newTokens = signal<readonly Given[]>([]);
sessionCount.subscribe(() => (newTokens.value = []));

export function Tokens() {
  return (
    <>
      <Nothing>
        A scoped token has fewer permissions than your password, for example for a few keys or one lock, and expires. Its holder can derive
        a narrower token from it.
      </Nothing>
      {readOnly.value !== "yes" && <Create onGiven={(given) => (newTokens.value = [given, ...newTokens.value])} />}
      {newTokens.value.map((given) => (
        <Shown key={given.id} given={given} onClose={() => (newTokens.value = newTokens.value.filter((other) => other !== given))} />
      ))}
      <h2>Revoke</h2>
      <Nothing>
        Revoking a token also revokes all tokens derived from it. Whoever has a token can revoke it. Users with the role root can also
        revoke it by its ID, and all tokens at once.
      </Nothing>
      {readOnly.value !== "yes" && <Revoke />}
    </>
  );
}

function Create({ onGiven }: { readonly onGiven: (given: Given) => void }) {
  const { fields, entry, clear } = useEntryFields("kv");
  const [ttl, setTtl] = useState("1h");
  const [allow, setAllow] = useState<readonly string[]>([]);
  const all = entry !== undefined && !allow.includes(entry) ? [...allow, entry] : allow;
  return (
    <section class="card" aria-label="New token">
      <Form>
        <div class="bar top">
          {fields}
          <Choice label="Valid for" value={ttl} options={TTLS} onInput={setTtl} />
        </div>
        {all.length > 0 && (
          <ul class="parts" aria-label="Permissions of the token">
            {all.map((one) => (
              <li key={one} class="mono">
                {one}
                {allow.includes(one) && (
                  <button type="button" onClick={() => setAllow(allow.filter((other) => other !== one))}>
                    Remove
                  </button>
                )}
              </li>
            ))}
          </ul>
        )}
        <div class="bar">
          <Action
            label="Create token"
            call={{ method: "POST", path: "/v1/tokens", body: { allow: all, ttl } }}
            done="Created the token."
            disabled={all.length === 0}
            onDone={(reply) => onGiven(reply as Given)}
          />
          <button
            type="button"
            disabled={entry === undefined}
            onClick={() => {
              setAllow(all);
              clear();
            }}
          >
            Add another permission
          </button>
        </div>
      </Form>
    </section>
  );
}

function Shown({ given: { token, id, expiresAt }, onClose }: { readonly given: Given; readonly onClose: () => void }) {
  const text = useRef<HTMLPreElement>(null);
  return (
    <section class="notice" aria-label="The new token">
      <p>
        Copy it now, because it will not be shown again. Valid until {new Date(expiresAt).toLocaleString("sv")}. Its ID is <code>{id}</code>
        .
      </p>
      <pre ref={text} class="token" data-token={token}>
        {token}
      </pre>
      <div class="bar">
        <button onClick={() => void copyText(token, "Token copied.", text.current)}>Copy</button>
        <button onClick={onClose}>Done</button>
      </div>
    </section>
  );
}
