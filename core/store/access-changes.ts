/** Recognises log entries that can take access away. Every entry is examined, so ordinary commands are not decoded. */
import { decodeCommand, peekCommandKind } from "./command-codec.ts";
import { REVOCATION_LIST } from "./revocation-list.ts";

const PREFIX = Uint8Array.from(REVOCATION_LIST.key, (char) => char.charCodeAt(0));
const LAST = PREFIX.length - 1;
/** How far the search advances, by the byte that is aligned with the end of the prefix (Horspool's algorithm). */
const SHIFTS = Uint8Array.from({ length: 256 }, (_, byte) => LAST - PREFIX.lastIndexOf(byte, LAST - 1));

/**
 * Whether an encoded command may change authentication, users, roles or namespaces, or revoke a token, in any keyspace. Also true for a
 * command that only mentions the revocation list.
 * @throws QuorateError malformed
 */
export function mayChangeAccess(data: Uint8Array): boolean {
  const kind = peekCommandKind(data);
  if (kind === "auth") return !isSignIn(data);
  return kind === "namespaceChange" || mentionsRevocationList(data);
}

function isSignIn(data: Uint8Array): boolean {
  const outer = decodeCommand(data);
  const command = outer.kind === "namespace" ? outer.command : outer;
  return command.kind === "auth" && command.change.op === "token";
}

/** Keys are encoded as they are, so a command that adds an entry to the list contains the prefix. */
function mentionsRevocationList(data: Uint8Array): boolean {
  for (let end = LAST; end < data.length; end += SHIFTS[data[end]!]!) {
    let matched = 0;
    while (data[end - matched] === PREFIX[LAST - matched]) if (++matched === PREFIX.length) return true;
  }
  return false;
}
