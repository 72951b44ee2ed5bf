/** Reads a password from standard input. */
import { CommandError, EXIT } from "../../../exit-codes.ts";
import type { Input } from "../../standard-input.ts";

/**
 * Reads a password from standard input: its only line, in the encoding in which the file was saved.
 * @throws CommandError if it is empty, or if it is not clear what the password is
 */
export async function readPassword(input?: Input): Promise<string> {
  const { linesOfStandardInput } = await import("../../standard-input.ts");
  for await (const lines of linesOfStandardInput(input)) {
    const [password, ...others] = new Set(lines.filter((line) => line.trim() !== ""));
    if (password === undefined) continue;
    const refuse = (why: string): CommandError => new CommandError(`cannot use the password on standard input: ${why}`, EXIT.input);
    if (others.length > 0) throw refuse("there are several different lines; expected only the password");
    if (password !== password.trim()) throw refuse("it begins or ends with white space; remove that, or type the password at the prompt");
    if (/(?!\t)\p{Cc}/u.test(password)) throw refuse("it has a control character; save it as plain text");
    return password;
  }
  throw new CommandError("failed to read the password: standard input is empty", EXIT.input);
}
