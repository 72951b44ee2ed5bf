/** Commands for a shell, each with a button that copies it. They address this cluster as the signed-in user, wherever they are pasted. */
import { shellWord } from "../../core/shell-word.ts";
import { storeUrl } from "../api.ts";
import { NAMESPACE } from "../base.ts";
import { token, user } from "../state.ts";
import { copyCommand } from "./copy-text.ts";

/** Like "Copy as curl", it contains no secret: `quorate` asks for the password, and the shell has the token. */
function credentials(): string {
  if (token.value === "") return "";
  return user.value === "" ? ' --token "$TOKEN"' : ` --user ${shellWord(user.value)}`;
}

/** Adds the address and the credentials to a call of `quorate`. They come first, because the command may contain `--`. */
export function addressed(command: string, store = storeUrl(NAMESPACE)): string {
  return command.replace(/^quorate /, () => `quorate --endpoints ${shellWord(store)}${credentials()} `);
}

/** A command as it is. */
export function Command({ text }: { readonly text: string }) {
  return (
    <span class="command">
      <code>{text}</code>
      <button type="button" class="quiet" aria-label={`Copy ${text}`} onClick={() => void copyCommand(text)}>
        Copy
      </button>
    </span>
  );
}

/** A report does not know the address of its cluster. */
const PLACEHOLDER = / --endpoints URL(\/ns\/[\w-]+)?$/;

function completed(command: string, store: string): string {
  if (command.includes(" --config-file ")) return command; // it examines the machine on which it runs
  const named = PLACEHOLDER.exec(command);
  return addressed(command.replace(PLACEHOLDER, ""), named === null ? store : storeUrl(undefined) + (named[1] ?? ""));
}

/** Sentences of a report, with commands between backticks. @param props.store for the commands that name none */
export function Commands({ text, store = storeUrl(undefined) }: { readonly text: string; readonly store?: string }) {
  return <>{text.split("`").map((part, at) => (at % 2 === 0 ? part : <Command key={at} text={completed(part, store)} />))}</>;
}
