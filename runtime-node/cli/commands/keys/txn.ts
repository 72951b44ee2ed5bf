/**
 * `quorate txn`: reads a transaction in etcdctl's notation from standard input. It has three parts: conditions, operations to run if all
 * conditions hold, and operations to run otherwise. An empty line ends each part.
 */
import { type Command, CommanderError } from "commander";
import { hasTypographicQuotes, lookAlikeIn } from "../../../config/look-alikes.ts";
import { newCommand, onCluster } from "../../client-command.ts";
import { type DelFlags, delMessage, delShown, delSyntax } from "./del.ts";
import { CommandError, EXIT } from "../../../exit-codes.ts";
import { type GetFlags, getMessage, getShown, getSyntax } from "./get.ts";
import { goUnquote } from "../../output/go-quote.ts";
import { type TxnReply, headerFields } from "../../output/messages.ts";
import type { Printer, Shown } from "../../output/printer.ts";
import { type PutFlags, putMessage, putShown, putSyntax } from "./put.ts";
import type { Bytes } from "../../../../core/bytes/bytes.ts";
import { plainTextOf } from "../../../../core/values/text.ts";
import { type Input, linesOfStandardInput } from "../../standard-input.ts";

const NOTATION = `
A transaction has three parts. Each ends with an empty line, and lines that begin with # are comments:
  mod("a") > "0"          conditions on version, create, mod, value or lease
  value("b") = "1"        of a key; operators are =, !=, < and >

  put a 2                 operations if all conditions hold: put, get and del,
  get b                   with the flags of these commands

  get a                   operations otherwise`;

export function command(): Command {
  const command = newCommand("txn", "run several operations as one transaction", ["txn < transaction.txt", "txn -i"]);
  command.option("-i, --interactive", "prompt for each part of the transaction");
  command.withNotes(NOTATION);
  return onCluster<{ readonly interactive?: boolean }>(command, async ({ cluster, print }, _, { interactive = false }) => {
    const [compare, success, failure] = await transactionOf((question) => {
      if (interactive) print.write(question);
    });
    print.show(txnShown(print, await cluster.call<TxnReply>("kv/txn", { compare, success, failure })));
  });
}

const PARTS: readonly (readonly [question: string, read: (line: string) => object])[] = [
  ["compares:\n", (line) => compareOf(line)],
  ["success requests (get, put, del):\n", (line) => operationOf(line)],
  ["failure requests (get, put, del):\n", (line) => operationOf(line)],
];

/**
 * Reads the three parts. EOF also terminates the second and third, since many editors remove trailing empty lines.
 * @param prompt called before each part
 * @returns messages of the JSON gateway: conditions, operations if they hold, and operations otherwise
 * @throws CommandError for an invalid line, or if empty lines make the parts ambiguous
 */
export async function transactionOf(prompt: (question: string) => void, input?: Input): Promise<object[][]> {
  const parts: object[][] = [[]];
  let number = 0;
  prompt(PARTS[0]![0]);
  for await (const lines of linesOfStandardInput(input)) {
    for (const line of lines) {
      number++;
      const text = line.trim();
      if (text.startsWith("#")) continue;
      const part = PARTS[parts.length - 1];
      if (parts.length > 1 && IS_COMPARE.test(text)) throw tooMany(`line ${number} is a condition, but after the first part: ${text}`);
      if (part === undefined && text !== "") throw tooMany(`line ${number} is after the third part: ${text}`);
      if (part === undefined) continue;
      if (text !== "") parts.at(-1)!.push(part[1](text));
      else if (parts.push([]) <= PARTS.length) prompt(PARTS[parts.length - 1]![0]);
    }
    if (parts.length > PARTS.length) break;
  }
  const [compare = [], success = [], failure = []] = parts;
  if (parts.length === 1 || (parts.length === 2 && success.length === 0))
    throw new CommandError("EOF: each of the three parts ends with an empty line", EXIT.input);
  if (compare.length === 0 && success.length === 0 && failure.length > 0)
    throw tooMany("the operations are in the third part, which never runs without conditions");
  return [compare, success, failure];
}

const tooMany = (problem: string): CommandError =>
  new CommandError(`${problem}. Each empty line ends a part: is there one too many?`, EXIT.input);

const TARGETS: Readonly<Record<string, readonly [target: string, field: string]>> = {
  ver: ["VERSION", "version"],
  version: ["VERSION", "version"],
  c: ["CREATE", "create_revision"],
  create: ["CREATE", "create_revision"],
  m: ["MOD", "mod_revision"],
  mod: ["MOD", "mod_revision"],
  val: ["VALUE", "value"],
  value: ["VALUE", "value"],
  lease: ["LEASE", "lease"],
};
const RESULTS: Readonly<Record<string, string>> = { "=": "EQUAL", "!=": "NOT_EQUAL", "<": "LESS", ">": "GREATER" };

/** No operation begins like this. */
const IS_COMPARE = new RegExp(`^(${Object.keys(TARGETS).join("|")})\\(`, "i");

/** `mod("key") > "0"` @throws CommandError */
function compareOf(line: string): object {
  const found = /^(\w+)\(\s*("(?:[^"\\]|\\.)*")\s*\)\s*(=|!=|<|>)\s*("(?:[^"\\]|\\.)*")$/.exec(line);
  const target = TARGETS[found?.[1]?.toLowerCase() ?? ""];
  const key = goUnquote(found?.[2] ?? "");
  const value = goUnquote(found?.[4] ?? "");
  if (found === null || target === undefined || key === undefined || value === undefined) throw malformed(line);
  const base64 = (bytes: string): string => Buffer.from(bytes, "latin1").toString("base64");
  const wanted = target[0] === "VALUE" ? base64(value) : /^-?[0-9]+$/.test(value) ? value : undefined;
  // Lease IDs are decimal here: etcdctl parses them as Go numbers, unlike in its other commands.
  if (wanted === undefined) throw malformed(line);
  return { key: base64(key), target: target[0], result: RESULTS[found[3]!], [target[1]]: wanted };
}

function malformed(line: string): CommandError {
  const expected = IS_COMPARE.test(line) ? 'expected such as mod("key") > "0"' : "begin it with # if it is a title or a comment";
  return new CommandError(`malformed comparison: ${line} (${lookAlikeIn(line) ?? expected})`, EXIT.input);
}

/** Parses a line such as `put a 1 --prev-kv`. @throws CommandError */
function operationOf(line: string): object {
  const [name, ...words] = wordsOf(line);
  try {
    switch (name?.toLowerCase()) {
      case "put": {
        const { args, flags } = parse<PutFlags>(putSyntax(), words);
        if (args.length < 2 && flags.ignoreValue !== true)
          throw new CommandError("put needs a key and a value in a transaction", EXIT.usage);
        return { request_put: putMessage(args[0]!, args[1], flags) };
      }
      case "get": {
        const { args, flags } = parse<GetFlags>(getSyntax(), words);
        return { request_range: getMessage(args[0]!, args[1], flags) };
      }
      case "del": {
        const { args, flags } = parse<DelFlags>(delSyntax(), words);
        return { request_delete_range: delMessage(args[0]!, args[1], flags) };
      }
      default:
        throw new CommandError(`invalid txn request: ${line}`, EXIT.input);
    }
  } catch (error) {
    if (error instanceof CommanderError) throw new CommandError(`${line}: ${error.message}`, EXIT.input);
    throw error;
  }
}

function parse<Flags extends object>(syntax: Command, words: readonly string[]): { args: readonly string[]; flags: Flags } {
  syntax.configureOutput({ writeErr: () => {} }).action(() => {});
  syntax.parse(words, { from: "user" });
  return { args: syntax.args, flags: syntax.opts<Flags>() };
}

/**
 * Splits a line at spaces. Double-quoted words have Go's escapes, single-quoted words are literal.
 * @throws CommandError for a bad escape, an unterminated quote, or a typographic quote that is probably meant as a plain one
 */
export function wordsOf(line: string): string[] {
  const words = /"(?:[^"\\]|\\.)*"|'[^']*'|[^'"\s]\S*/g;
  if (line.replaceAll(words, "").trim() !== "") throw new CommandError(`${line}: unterminated quote`, EXIT.input);
  return (line.match(words) ?? []).map((word) => {
    if (word.startsWith("'")) return word.slice(1, -1);
    if (!word.startsWith('"')) {
      if (hasTypographicQuotes(word))
        throw new CommandError(`${word} has typographic quotes: type " instead, or "${word}" to keep them`, EXIT.input);
      return word;
    }
    const read = goUnquote(word);
    if (read === undefined) throw new CommandError(`invalid quoted string ${word}`, EXIT.input);
    const text = plainTextOf(read as Bytes);
    if (text === undefined) throw new CommandError(`${word} is not UTF-8: pass such a value to put, on standard input`, EXIT.input);
    return text;
  });
}

function txnShown(print: Printer, reply: TxnReply): Shown {
  const { succeeded = false, responses = [] } = reply;
  const each = responses.map(({ response_range: range, response_put: put, response_delete_range: del }) => {
    if (range !== undefined) return getShown(print, range);
    return del === undefined ? putShown(print, put ?? {}) : delShown(print, del);
  });
  return {
    simple: () => `${succeeded ? "SUCCESS" : "FAILURE"}\n${each.map(({ simple }) => `\n${simple()}`).join("")}`,
    json: () => reply,
    fields: () => [...headerFields(reply.header), ["Succeeded", String(succeeded)], ...each.flatMap(({ fields }) => fields?.() ?? [])],
  };
}
