/** Reads standard input: all of its bytes, or lines of text in the encoding in which they were saved. */
import { fstatSync } from "node:fs";
import { TextDecoder } from "node:util";
import { CommandError, EXIT } from "./exit-codes.ts";

/** A stream of buffers. */
export type Input = AsyncIterable<unknown>;

/** @param what is read, for the message @throws CommandError at a terminal, where it would wait without a prompt */
export async function readStandardInput(what: string): Promise<Buffer> {
  if (process.stdin.isTTY) throw new CommandError(`missing ${what}: pass it as an argument or on standard input`, EXIT.usage);
  // Node would read nothing, without an error.
  if (fstatSync(0).isDirectory()) throw new CommandError("standard input is a directory: choose a file in it", EXIT.input);
  const chunks: Buffer[] = [];
  for await (const chunk of process.stdin) chunks.push(chunk as Buffer);
  return Buffer.concat(chunks);
}

/**
 * Lines of text, in groups that arrive together, so that a program may write a line and leave the pipe open. A file arrives as a whole, up
 * to 64 KiB. Stopping the iteration closes standard input.
 * @throws CommandError for text in an unknown encoding
 */
export async function* linesOfStandardInput(input: Input = process.stdin): AsyncGenerator<string[], void, void> {
  const { decodeText, encodingOf, withPlainLineEnds } = await import("../config/saved-text.ts");
  const chunks: Buffer[] = [];
  let decoder: TextDecoder | undefined;
  let [rest, endsInReturn] = ["", false];
  const add = (chunk?: Buffer): void => {
    try {
      decoder ??= new TextDecoder(encodingOf(chunks[0] ?? Buffer.alloc(0)), { fatal: true });
      const text = decoder.decode(chunk, { stream: chunk !== undefined });
      rest += withPlainLineEnds(endsInReturn ? text.replace(/^\n/, "") : text);
      if (text !== "") endsInReturn = text.endsWith("\r"); // half a character gives no text
    } catch (error) {
      decodeText(Buffer.concat(chunks), (why) => new CommandError(`standard input ${why}`, EXIT.input));
      throw error;
    }
  };
  for await (const chunk of input) {
    chunks.push(chunk as Buffer);
    add(chunk as Buffer);
    const lines = rest.split("\n");
    rest = lines.pop()!;
    if (lines.length > 0) yield lines;
  }
  add();
  if (rest !== "") yield rest.split("\n");
}
