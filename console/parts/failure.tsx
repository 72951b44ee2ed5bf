/** Placeholders for missing content: errors, empty states and loading messages. */
import type { ComponentChildren } from "preact";
import { isQuorateError } from "../../core/errors.ts";
import { hasPassword, signingIn, token, user } from "../state.ts";
import { Command, addressed } from "./commands.tsx";
import { OtherStores } from "./namespaces/other-stores.tsx";

/** Messages for errors of requests, by reason. */
const TEXTS: Readonly<Record<string, string>> = {
  connectionLost: "The cluster is not responding.",
  timeout: "The cluster is not responding.",
  unreachable: "The cluster is not responding.",
  noLeader: "The cluster has no leader. The page Incident says why.",
  compacted: "The history no longer goes back that far.",
  invalidAuthManagement: "While authentication is on, the user root and its role root cannot be removed.",
  userEmpty: "Authentication is on. Sign in to continue.",
  invalidAuthToken: "Your session has expired. Sign in again.",
  authOldRevision: "Users or roles have changed since you signed in. Sign in again.",
};

/** The labels of fields, by their paths in a request. */
const LABELS: readonly (readonly [RegExp, string])[] = [
  [/^(?:success\.0\.)?ttl: /, "Time to live: "],
  [/^success\.0\.value(?:\.base64)?: /, "Value: "],
  [/^(?:etcdserver|quorate): /, ""],
];

const NEEDS_SIGN_IN = ["userEmpty", "invalidAuthToken", "authOldRevision"];

/** Message of an error for display. */
export function failureMessage(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  if (!isQuorateError(error)) return error.name === "TimeoutError" ? TEXTS["timeout"]! : error.message;
  if (hasPassword() && NEEDS_SIGN_IN.includes(error.reason))
    return "This can be read as soon as there is a leader. Until then, the page Incident works.";
  // A guarded namespace refuses a missing token like an invalid one.
  if (error.reason === "invalidAuthToken" && token.value === "") return TEXTS["userEmpty"]!;
  if (error.reason === "permissionDenied") return `${user.value || "This token"} does not have permission to do this.`;
  return TEXTS[error.reason] ?? LABELS.reduce((text, [path, label]) => text.replace(path, label), error.message);
}

export function Failure({ error }: { readonly error: unknown }) {
  return (
    <p class="failure" role="alert">
      {failureMessage(error)}
      {isQuorateError(error) && !hasPassword() && (error.code === "unauthenticated" || NEEDS_SIGN_IN.includes(error.reason)) && (
        <button type="button" onClick={() => (signingIn.value = true)}>
          Sign in
        </button>
      )}
    </p>
  );
}

export function Nothing({ children }: { readonly children: ComponentChildren }) {
  return <p class="nothing">{children}</p>;
}

interface EmptyProps {
  readonly children: ComponentChildren;
  /** Command that creates something to show. Names in it must have passed `shellWord`. */
  readonly example: string;
}

/** Empty state of a page, with a command to try. */
export function Empty({ children, example }: EmptyProps) {
  return (
    <div class="nothing empty">
      <p>{children}</p>
      <p>
        Try <Command text={addressed(example)} />
      </p>
      <OtherStores />
    </div>
  );
}

interface Loadable<T> {
  readonly value?: T;
  readonly error?: unknown;
}

/** What to show until there is a value: a loading message or the error. @returns undefined if there is a value */
export function insteadOf({ value, error }: Loadable<unknown>, what: string) {
  if (value !== undefined) return undefined;
  return error === undefined ? <p class="nothing loading">Loading {what} …</p> : <Failure error={error} />;
}
