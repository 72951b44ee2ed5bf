/** Reads passwords: from a prompt on the terminal without echo, or from standard input. */
import { createInterface } from "node:readline";
import { CommandError, EXIT } from "../../../exit-codes.ts";
import type { Input } from "../../standard-input.ts";

/**
 * Prompts for passwords, one after the other. The echo is off from before the first question until the last answer, so that nothing is shown
 * of what is typed early or pasted.
 * @param questions without their colons
 * @param otherwise the error message if there is no terminal
 * @returns an answer to each question
 * @throws CommandError
 */
export async function promptPasswords(questions: readonly string[], otherwise: string): Promise<string[]> {
  if (!process.stdin.isTTY) throw new CommandError(otherwise, EXIT.usage);
  const lines = createInterface({ input: process.stdin, terminal: true });
  // While the echo is off, ctrl-C is only an event here and sends no signal.
  lines.once("SIGINT", () => {
    lines.close();
    process.kill(process.pid, "SIGINT");
  });
  const typed = lines[Symbol.asyncIterator]();
  const answers: string[] = [];
  try {
    for (const question of questions) {
      process.stderr.write(`${question}: `);
      const line = await typed.next();
      process.stderr.write("\n");
      if (line.done === true) throw new CommandError("failed to read the password: standard input is empty", EXIT.input);
      answers.push(line.value);
    }
  } finally {
    lines.close();
  }
  return answers;
}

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
