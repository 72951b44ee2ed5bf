/** Reads passwords from a prompt on the terminal, without echo. */
import { createInterface } from "node:readline";
import { CommandError, EXIT } from "../exit-codes.ts";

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
