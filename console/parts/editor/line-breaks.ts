/**
 * Line breaks of edited text. A text field knows only `\n`: it replaces `\r\n` and `\r` (HTML, section 4.10.11), and an edit of one word
 * would change every line of a file from Windows. So the breaks of the stored text are put back.
 */
import { boundedDiff } from "./bounded-diff.ts";

/** High, because giving up can change the breaks of unedited lines. Enough to replace about 2,400 lines. */
const DIFF_BUDGET = 6_000_000;

const BREAK = /\r\n|\r|\n/;
const BREAKS = /\r\n|\r|\n/g;

/** Text as a text field returns it. */
export const inField = (stored: string): string => (stored.includes("\r") ? stored.replace(BREAKS, "\n") : stored);

/**
 * Returns the edited text with the line breaks of the stored one. Lines keep theirs, and so do edited lines. New lines get the first one.
 * @param edited as the text field returned it
 */
export function withBreaksOf(stored: string, edited: string): string {
  if (!stored.includes("\r")) return edited;
  const breaks = stored.match(BREAKS) ?? [];
  const [first] = breaks as [string];
  if (breaks.every((one) => one === first)) return edited.replaceAll("\n", first);
  const [old, lines] = [stored.split(BREAK), edited.split("\n")];
  let same = 0;
  while (same < old.length && same < lines.length && old[same] === lines[same]) same++;
  // The common suffix is matched by counting lines from the end.
  const offset = old.length - lines.length;
  let end = lines.length;
  while (end > same && end + offset > same && old[end - 1 + offset] === lines[end - 1]) end--;
  const own = [...breaks.slice(0, same), ...breaksBetween(old.slice(same, end + offset), lines.slice(same, end), breaks.slice(same))];
  const parts: string[] = [];
  let before = "";
  for (const [at, line] of lines.slice(0, -1).entries()) {
    const found = (at < end ? own[at] : breaks[at + offset]) ?? first;
    // Around an empty line, `\r` and `\n` would become a single line break.
    before = line === "" && before === "\r" && found === "\n" ? "\r" : found;
    parts.push(line, before);
  }
  return parts.join("") + lines.at(-1)!;
}

/** Line breaks of lines between the first and the last edit. undefined: the line is new. @param breaks of the old lines */
function breaksBetween(old: readonly string[], lines: readonly string[], breaks: readonly string[]): (string | undefined)[] {
  const parts = boundedDiff(old, lines, DIFF_BUDGET);
  if (parts === undefined) return lines.map((_, at) => breaks[at]);
  const found: (string | undefined)[] = [];
  let [at, replaced] = [0, [] as readonly string[]];
  for (const { added, removed, value } of parts) {
    const those = breaks.slice(at, at + value.length);
    if (!removed) for (const line of value.keys()) found.push((added ? replaced : those)[line]);
    replaced = removed ? those : [];
    if (!added) at += value.length;
  }
  return found;
}
