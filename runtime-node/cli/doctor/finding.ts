/** The result of one check of `quorate doctor`. */
export interface Finding {
  readonly what: string;
  /** bad: it fails now or soon; warning: it may cause problems. */
  readonly state: "ok" | "warning" | "bad";
  /** What was found, and how to fix it if the state is not ok. */
  readonly found: string;
}
