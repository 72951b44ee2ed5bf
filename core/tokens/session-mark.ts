/** Recognises the token of a session. It is apart from scoped-token.ts, which the first view of the console does not need. */

/** Precedes the token of a session, which otherwise has the form of a scoped one. */
export const SESSION_MARK = "s";

/** Whether a text looks like the token of a session. */
export function isSessionToken(text: string): boolean {
  return text.startsWith(`${SESSION_MARK}q1.`);
}
