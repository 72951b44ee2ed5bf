/** Keeps the texts of timeline events short, whatever clients have written. */

const NAME_MAX = 100;
const LISTED_MAX = 3;

/** Truncates client-supplied text. */
export const truncate = (text: string): string => (text.length > NAME_MAX ? `${text.slice(0, NAME_MAX)}…` : text);

/** Joins names, such as "a, b and c", and only counts the later ones of a long list. @param names at least one */
export function listOf(names: readonly string[]): string {
  if (names.length > LISTED_MAX + 1) return `${names.slice(0, LISTED_MAX).join(", ")} and ${names.length - LISTED_MAX} others`;
  return names.length === 1 ? names[0]! : `${names.slice(0, -1).join(", ")} and ${names.at(-1)}`;
}
