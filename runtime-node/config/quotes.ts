/**
 * Variables that still have the quotes of the file in which they were written. A shell removes them, but `docker run --env-file`, some
 * versions of Compose and lists in Kubernetes pass them on.
 */

/** The text within quotes that surround all of it; otherwise the text as it is. */
export function withoutQuotes(text: string): string {
  return /^\s*(["'])((?:(?!\1)[^])*)\1\s*$/.exec(text)?.[2] ?? text;
}
