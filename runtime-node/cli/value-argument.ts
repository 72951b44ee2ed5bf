/** Checks a value that is given on the command line. */
import { CommandError, EXIT } from "../exit-codes.ts";

/**
 * Node replaces the bytes of an argument that are not UTF-8 by U+FFFD, and so does `npx` before it. The original is then unknown.
 * @param instead another way to pass the value
 * @throws CommandError
 */
export function valueArgument(value: string, instead = "pass it on standard input"): string {
  if (value.includes("\ufffd")) throw new CommandError(`the value is not UTF-8, or has the character U+FFFD: ${instead}`, EXIT.usage);
  return value;
}
