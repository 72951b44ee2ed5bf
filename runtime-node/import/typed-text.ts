/** Gives a type to a value that was written without one, on the command line or in a `.env` file. */
import { parseExactly } from "../../core/exact-json.ts";

/** Returns the JSON to store. What is not JSON is a string, and so is a number that would change when printed: version 1.10 is not 1.1. */
export function jsonOfText(text: string): string {
  try {
    const value = JSON.parse(text) as unknown;
    const wouldChange = typeof value === "number" && String(value) !== text;
    return JSON.stringify(wouldChange ? text : parseExactly(text));
  } catch {
    return JSON.stringify(text);
  }
}
