/** Form fields for one entry `kind:name:verbs` of a token or a role. */
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { TOKEN_VERBS } from "../../../client/tokens/tokens.ts";
import { Choice, Field } from "../form.tsx";

const KINDS = Object.fromEntries(Object.keys(TOKEN_VERBS).map((kind) => [kind, kind === "kv" ? "keys" : kind]));

interface EntryFields {
  readonly fields: ComponentChildren;
  /** undefined while the name or the verbs are missing. */
  readonly entry: string | undefined;
  /** Empties the name, for the next entry. */
  readonly clear: () => void;
}

/** @param firstKind the kind that is selected at first */
export function useEntryFields(firstKind: string): EntryFields {
  const [kind, setKind] = useState(firstKind);
  const [name, setName] = useState("");
  const [verbs, setVerbs] = useState<readonly string[]>(["read"]);
  const known = TOKEN_VERBS[kind] ?? [];
  const chosen = known.filter((verb) => verbs.includes(verb));
  // Only a final `*` keeps its special meaning. A slash can be part of a key, but must be escaped in other names.
  const escaped = name.replaceAll("%", "%25").replace(/\*(?!$)/g, "%2A");
  const entry = `${kind}:${kind === "kv" ? escaped : escaped.replaceAll("/", "%2F")}:${chosen.join(",")}`;
  const fields = (
    <>
      <Choice label="Resource" value={kind} options={KINDS} onInput={setKind} />
      <Field label="Name" mono value={name} onInput={setName} hint="End with * to match a prefix." />
      <fieldset class="field">
        <legend>Permissions</legend>
        {known.map((verb) => (
          <label key={verb}>
            <input
              type="checkbox"
              checked={chosen.includes(verb)}
              onChange={(event) => setVerbs(event.currentTarget.checked ? [...chosen, verb] : chosen.filter((one) => one !== verb))}
            />{" "}
            {verb}
          </label>
        ))}
      </fieldset>
    </>
  );
  return { fields, entry: name !== "" && chosen.length > 0 ? entry : undefined, clear: () => setName("") };
}
