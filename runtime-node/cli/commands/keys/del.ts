/** `quorate del`: deletes a key or a range of keys. */
import type { Command } from "commander";
import { newCommand, onCluster } from "../../client-command.ts";
import { CommandError, EXIT } from "../../../exit-codes.ts";
import { END, type RangeFlags, rangeOf } from "./key-range.ts";
import { type DeleteReply, headerFields, kvFields, kvLines } from "../../output/messages.ts";
import type { Printer, Shown } from "../../output/printer.ts";

export interface DelFlags extends RangeFlags {
  readonly prevKv?: boolean;
  readonly range?: boolean;
}

/** The arguments and flags without an action. `txn` parses its operations with them. */
export function delSyntax(): Command {
  const command = newCommand("del", "delete a key or a range of keys, and print how many were deleted", [
    "del greeting",
    "del --prefix sessions/ --prev-kv",
    "del --range logs/2025 logs/2026",
  ]);
  command.argument("<key>", "key to delete, or the start of the range").argument("[end]", `with --range: ${END}`);
  command.option("--range", "all keys from the key up to the end");
  command.option("--prefix", "all keys that start with the key");
  command.option("--from-key", "all keys from this one on, in byte order");
  command.option("--prev-kv", "print the deleted keys and values");
  return command;
}

export function command(): Command {
  return onCluster<DelFlags>(delSyntax(), async ({ cluster, print }, [key, end], flags) => {
    print.show(delShown(print, await cluster.call<DeleteReply>("kv/deleterange", delMessage(key!, end, flags))));
  });
}

/** The request of the JSON gateway. @throws CommandError for invalid flags */
export function delMessage(key: string, end: string | undefined, flags: DelFlags): object {
  const range = rangeOf(key, end, flags);
  // A second argument is more often an unquoted space, or meant as a second key.
  if (end !== undefined && flags.range !== true) {
    const effect = `two arguments would delete every key from ${JSON.stringify(key)} up to ${JSON.stringify(end)}`;
    throw new CommandError(`${effect}: add --range to do that, or name one key, in quotes if it has a space`, EXIT.usage);
  }
  return { ...range, prev_kv: flags.prevKv === true };
}

export function delShown(print: Printer, reply: DeleteReply): Shown {
  const { deleted = "0", prev_kvs: before = [] } = reply;
  return {
    simple: () => `${deleted}\n${before.map((kv) => kvLines(print, kv)).join("")}`,
    json: () => reply,
    isEmpty: deleted === "0",
    fields: () => [...headerFields(reply.header), ["Deleted", deleted], ...before.flatMap((kv) => kvFields("Prev", kv))],
  };
}
