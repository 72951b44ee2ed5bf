/** The result of the filter `json`. Its own type tells it from a stored string, so that it is not encoded a second time. */
import { Drop } from "liquidjs";
import { parseExactly } from "../../../core/exact-json.ts";

/** Other filters and comparisons see an ordinary string. */
export class JsonText extends Drop {
  readonly #text: string;

  constructor(text: string) {
    super();
    this.#text = text;
  }

  /** For Liquid's `size`. */
  get size(): number {
    return this.#text.length;
  }

  /** The value that the text encodes, with the original digits of its numbers. */
  decoded(): unknown {
    return parseExactly(this.#text);
  }

  override valueOf(): string {
    return this.#text;
  }

  override toString(): string {
    return this.#text;
  }

  toJSON(): string {
    return this.#text;
  }
}
