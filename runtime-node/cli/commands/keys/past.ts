/** Arguments shared by `quorate diff` and `quorate undo`: the keys and the earlier state. */
import type { Command } from "commander";
import type { ReplyOf } from "../../../../core/api/v1/reply-types.ts";
import { MOMENTS, momentIn } from "../../../../diagnosis/moments.ts";
import { decodeBase64 } from "../../../../core/bytes/base64.ts";
import { type Bytes, EMPTY } from "../../../../core/bytes/bytes.ts";
import { utf8Encode } from "../../../../core/bytes/utf8.ts";
import { isQuorateError } from "../../../../core/errors.ts";
import { CommandError, EXIT } from "../../../exit-codes.ts";
import { inOneLine } from "../../../visible-text.ts";
import { goQuote } from "../../output/go-quote.ts";

export interface PastFlags {
  readonly prefix?: boolean;
  readonly since?: string;
}

/** Bytes in a reply of v1. */
export type Text = string | { readonly base64: string };

/** The state that was found. */
export type Since = ReplyOf<"GET /v1/diff">["since"];

export function withPast(command: Command): Command {
  return command
    .argument("[key]", "a key (default: all keys)")
    .option("--prefix", "all keys that start with the key")
    .requiredOption("--since <STATE>", `the earlier state: ${MOMENTS}`);
}

/** The fields of the request. @throws CommandError */
export function requestFields(key: string | undefined, { prefix, since }: PastFlags): Readonly<Record<string, string>> {
  const keys: Record<string, string> = key === undefined ? { prefix: "" } : prefix === true ? { prefix: key } : { key };
  return { ...keys, since: stateOf("--since", since!) };
}

/** Converts a revision or time from the command line to the API's format. @param flag for errors @throws CommandError */
export function stateOf(flag: string, text: string): string {
  try {
    return momentIn(text, new Date(), flag);
  } catch (error) {
    if (isQuorateError(error)) throw new CommandError(error.message, EXIT.usage);
    throw error;
  }
}

export function warnIfOldest({ revision, oldest }: Since): void {
  if (oldest)
    console.error(`Note: revision ${revision} is the oldest state that the store still has. It may be later than the time you gave.`);
}

/** Formats text as a single line, quoted if necessary. */
export function lineOf(text: Text): string {
  const bytes = bytesIn(text);
  return typeof text === "string" && inOneLine(text) === text ? text : goQuote(bytes);
}

export const bytesIn = (text: Text): Bytes => (typeof text === "string" ? utf8Encode(text) : (decodeBase64(text.base64) ?? EMPTY));
