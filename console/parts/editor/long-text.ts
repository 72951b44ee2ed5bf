/**
 * Long texts, such as values of a megabyte, are too slow to copy or compare on each keystroke, so their editor returns a tree instead of a
 * string. `String(text)` flattens it: do that only for explicit user actions.
 */

/** A string, or a tree with the same text. Two different trees may have the same text: use `isSameText`. */
export interface EditedText {
  /** In UTF-16 code units. */
  readonly length: number;
  toString(): string;
}

/**
 * Characters. Longer texts use an editor that renders only the viewport, because a text field lays out its whole text on each keystroke.
 * They are also processed only on request.
 */
export const LONG = 64 * 1024;

/** Flattens the texts only if their lengths are equal, which is rare while the user types. */
export const isSameText = (a: EditedText, b: EditedText): boolean => a === b || (a.length === b.length && String(a) === String(b));
