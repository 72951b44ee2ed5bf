/** The errors of `config publish` while it hides values. Parsers and validators quote their input, so only the place of a problem is kept. */
import { isQuorateError } from "../../../../core/errors.ts";
import { CommandError, EXIT } from "../../../exit-codes.ts";

/** What follows the file's name in the messages that quote none of its contents. */
const WITHOUT_CONTENTS = [
  /^ (has an unsupported format|has no values for|has several stores|is a directory|is not UTF-8 text)/,
  /^, line \d+: (this number would not keep its text|the backslashes can be those of)/,
  /^(, line \d+)? (has keys but no values|is a list of the v1 API)/,
];

/** Adds the advice on how to see what was left out. */
export function redacted(problem: string): string {
  return `${problem}. For details, which may contain values, run the command with --show-values`;
}

/** Keeps the name and the line of a file that cannot be read. */
export function redactFileError(error: unknown, name: string): unknown {
  const isOfFileSystem = error instanceof Error && "syscall" in error;
  if (isOfFileSystem) return error;
  const rest = error instanceof Error && error.message.startsWith(name) ? error.message.slice(name.length) : "";
  if (WITHOUT_CONTENTS.some((pattern) => pattern.test(rest))) return error;
  const line = /^, line \d+/.exec(rest)?.[0] ?? "";
  return new CommandError(redacted(`${name}${line} is not valid`), error instanceof CommandError ? error.exitCode : EXIT.failed);
}

/** Keeps the key of a value that the store refuses. */
export function redactRefusal(error: unknown): unknown {
  if (!isQuorateError(error)) return error;
  if (error.reason === "badField") return new CommandError(redacted("the name of the configuration or of a key is not valid"));
  if (error.reason !== "schemaFailed") return error;
  const key = error.details["field"];
  return new CommandError(
    redacted(typeof key === "string" ? `the value of ${key} does not match the schema` : "the schema check has failed"),
  );
}
