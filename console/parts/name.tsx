/**
 * Names and other user-supplied text, which may be very long or contain line breaks, surrounding spaces or right-to-left script. It is
 * shown unchanged and isolated from the surrounding layout.
 */

/** Right-to-left letters, and characters that change the direction of text. */
const DIRECTED = /[\u0590-\u08ff\u200e\u200f\u202a-\u202e\u2066-\u2069\ufb1d-\ufdff\ufe70-\ufefc\u{10800}-\u{10fff}\u{1e800}-\u{1efff}]/u;
/** Texts whose ends or line breaks are not visible by themselves. */
const HAS_HIDDEN = /^\s|\s$|[\p{Cc}\u200b\u202a-\u202e\u2066-\u2069\ufeff]/u;
/** Invisible characters that reorder the text after them, so that a name looks like another one. */
const REORDERING = /[\u202a-\u202e\u2066-\u2069]/g;
/** Length from which a table may truncate a text, so that it needs a tooltip. */
const LONG = 80;

export function Name({ text }: { readonly text: string }) {
  // Screen readers skip spaces, so a link of only spaces would have no name.
  const aria = text !== "" && text.trim() === "" ? ({ role: "img", "aria-label": "only spaces" } as const) : {};
  return (
    <bdi class={HAS_HIDDEN.test(text) ? "name framed" : "name"} title={text.length > LONG ? text : undefined} {...aria}>
      {text.replace(REORDERING, (char) => `\\u${char.charCodeAt(0).toString(16)}`)}
    </bdi>
  );
}

/** A name within a sentence that is plain text, such as the title of a dialog: the rest of the sentence keeps its direction. */
export const inText = (name: string): string => (DIRECTED.test(name) ? `\u2068${name}\u2069` : name);
