/** Tells the user of a namespace that a command has created as a side effect, because its name may be mistyped. */
import { printError } from "../../visible-text.ts";

/** Prints the note. */
export function noteCreatedNamespace(name: string): void {
  printError(`Note: created the namespace ${name}, which did not exist.`);
}
