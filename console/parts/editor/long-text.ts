/**
 * Long texts, such as values of a megabyte. To copy or compare all of such a text takes longer than a letter may take, so the editor for long
 * texts hands out a tree instead of a string. `String(text)` joins its parts: do that when the user asks for something, not while they type.
 */

/** A string, or a tree with the same text. Two different trees may have the same text: use `isSameText`. */
export interface EditedText {
  /** In UTF-16 units, as of a string. */
  readonly length: number;
  toString(): string;
}

/**
 * Characters. Longer texts have an editor that draws only what is in view, because a text field lays out all of its text again for each
 * letter. They are also processed only on request.
 */
export const LONG = 64 * 1024;

/** Joins the parts of texts only if they are equally long, which they rarely are while the user types. */
export const isSameText = (a: EditedText, b: EditedText): boolean => a === b || (a.length === b.length && String(a) === String(b));
