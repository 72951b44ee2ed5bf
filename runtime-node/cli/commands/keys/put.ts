/** `quorate put`: writes one key. The value can come from standard input. */
import type { Command } from "commander";
import { newCommand, idOf, onCluster } from "../../client-command.ts";
import { CommandError, EXIT } from "../../../exit-codes.ts";
import { type PutReply, headerFields, kvFields, kvLines } from "../../output/messages.ts";
import { type Printer, type Shown, base64Of } from "../../output/printer.ts";
import { readStandardInput } from "../../standard-input.ts";
import { valueArgument } from "../../value-argument.ts";

export interface PutFlags {
  readonly lease?: string;
  readonly prevKv?: boolean;
  readonly ignoreValue?: boolean;
  readonly ignoreLease?: boolean;
}

/** The arguments and flags without an action. `txn` parses its operations with them. */
export function putSyntax(): Command {
  const command = newCommand("put", "write a key", [
    "put greeting hello",
    "put config < config.json",
    "put session open --lease 32695410dcc0ca06",
    "put -- greeting -1",
  ]);
  command.argument("<key>", "key to write").argument("[value]", "value to write (default: read from standard input)");
  command.option("--lease <ID>", "hexadecimal ID of its lease");
  command.option("--prev-kv", "print the previous key and value");
  command.option("--ignore-value", "keep the current value; the key must exist");
  command.option("--ignore-lease", "keep the current lease; the key must exist");
  return command;
}

export function command(): Command {
  return onCluster<PutFlags>(putSyntax(), async ({ cluster, print }, [key, value], flags) => {
    const stdin = value === undefined && flags.ignoreValue !== true;
    const message = putMessage(key!, stdin ? await readStandardInput("a value") : value && valueArgument(value), flags);
    print.show(putShown(print, await cluster.call<PutReply>("kv/put", message)));
  });
}

/** The request of the JSON gateway. @throws CommandError for invalid flags */
export function putMessage(key: string, value: string | Buffer | undefined, flags: PutFlags): object {
  if (flags.ignoreValue === true && value !== undefined) {
    throw new CommandError("put command needs only 1 argument when 'ignore-value' is set", EXIT.usage);
  }
  return {
    key: base64Of(key),
    ...(value === undefined ? {} : { value: typeof value === "string" ? base64Of(value) : value.toString("base64") }),
    ...(flags.lease === undefined ? {} : { lease: idOf(flags.lease, "lease ID") }),
    prev_kv: flags.prevKv === true,
    ignore_value: flags.ignoreValue === true,
    ignore_lease: flags.ignoreLease === true,
  };
}

export function putShown(print: Printer, reply: PutReply): Shown {
  const { prev_kv: before } = reply;
  return {
    simple: () => `OK\n${before === undefined ? "" : kvLines(print, before)}`,
    json: () => reply,
    fields: () => [...headerFields(reply.header), ...(before === undefined ? [] : kvFields("Prev", before))],
  };
}
