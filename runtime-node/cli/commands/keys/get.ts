/** `quorate get`: reads a key or a range of keys. */
import { type Command, Option } from "commander";
import { newCommand, onCluster, wholeOf } from "../../client-command.ts";
import { CommandError, EXIT } from "../../../exit-codes.ts";
import { goQuote } from "../../output/go-quote.ts";
import { END, type RangeFlags, rangeOf } from "./key-range.ts";
import { type RangeReply, headerFields, kvFields, kvLines } from "../../output/messages.ts";
import { type Printer, type Shown, bytesOf } from "../../output/printer.ts";

export interface GetFlags extends RangeFlags {
  readonly limit?: string;
  readonly order?: string;
  readonly sortBy?: string;
  readonly rev?: string;
  readonly consistency: string;
  readonly keysOnly?: boolean;
  readonly countOnly?: boolean;
  readonly printValueOnly?: boolean;
}

/** The arguments and flags without an action. `txn` parses its operations with them. */
export function getSyntax(): Command {
  const command = newCommand("get", "read a key or a range of keys", [
    "get greeting",
    "get --prefix services/ --keys-only",
    "get a c                      # from a up to c, without c",
    "get greeting --rev 42        # the value at revision 42",
    "get greeting -w json",
  ]);
  command.argument("<key>", "key to read, or the start of the range").argument("[end]", END);
  command.option("--prefix", "all keys that start with the key");
  command.option("--from-key", "all keys from this one on, in byte order");
  command.option("--limit <N>", "maximum number of results; 0: no limit (default: 0)");
  command.option("--order <ORDER>", "ASCEND or DESCEND (default: ASCEND)");
  command.option("--sort-by <FIELD>", "CREATE, KEY, MODIFY, VALUE or VERSION (default: KEY)");
  command.option("--rev <N>", "the state at this revision (default: the latest)");
  command.addOption(
    new Option("--consistency <LEVEL>", "l: linearizable, the latest data; s: serializable, faster but possibly stale").default("l"),
  );
  command.option("--keys-only", "print only the keys");
  command.option("--count-only", "only the number of keys, with -w fields or json (not in etcdctl 3.4)");
  command.option("--print-value-only", "print only the values; applies to -w simple");
  return command;
}

export function command(): Command {
  return onCluster<GetFlags>(getSyntax(), async ({ cluster, print }, [key, end], flags) => {
    const message = getMessage(key!, end, flags);
    const reply = await (flags.consistency === "s"
      ? cluster.readLocal<RangeReply>("kv/range", message)
      : cluster.call<RangeReply>("kv/range", message, { repeatable: true }));
    print.show(getShown(print, reply, flags));
  });
}

export const SORT_TARGETS: Readonly<Record<string, string>> = {
  CREATE: "CREATE",
  KEY: "KEY",
  MODIFY: "MOD",
  VALUE: "VALUE",
  VERSION: "VERSION",
};

/** The request of the JSON gateway. @throws CommandError for invalid flags */
export function getMessage(key: string, end: string | undefined, flags: GetFlags): object {
  const order = (flags.order ?? "").toUpperCase();
  const by = (flags.sortBy ?? "").toUpperCase();
  if (!["", "ASCEND", "DESCEND"].includes(order)) throw new CommandError(`bad sort order ${flags.order}`, EXIT.unsupported);
  if (by !== "" && SORT_TARGETS[by] === undefined) throw new CommandError(`bad sort target ${flags.sortBy}`, EXIT.unsupported);
  if (flags.consistency !== "l" && flags.consistency !== "s") {
    throw new CommandError(`unknown consistency flag ${JSON.stringify(flags.consistency)}`, EXIT.unsupported);
  }
  return {
    ...rangeOf(key, end, flags),
    limit: wholeOf(flags.limit ?? "0", "--limit"),
    revision: wholeOf(flags.rev ?? "0", "--rev"),
    // As in etcdctl, --sort-by without --order sorts in ascending order.
    sort_order: order === "" ? (by === "" ? "NONE" : "ASCEND") : order,
    sort_target: SORT_TARGETS[by] ?? "KEY",
    serializable: flags.consistency === "s",
    keys_only: flags.keysOnly === true,
    count_only: flags.countOnly === true,
  };
}

export function getShown(print: Printer, reply: RangeReply, { printValueOnly }: Pick<GetFlags, "printValueOnly"> = {}): Shown {
  const { kvs = [], more = false, count = "0" } = reply;
  return {
    simple: () => kvs.map((kv) => (printValueOnly === true ? `${print.bytes(kv.value)}\n` : kvLines(print, kv))).join(""),
    json: () => reply,
    isEmpty: kvs.length === 0 && count === "0",
    fields: () => [...headerFields(reply.header), ...kvs.flatMap((kv) => kvFields("", kv)), ["More", String(more)], ["Count", count]],
    table: () => ({
      heads: ["KEY", "VALUE", "CREATED", "MODIFIED", "VERSION", "LEASE"],
      rows: kvs.map((kv) => [
        goQuote(bytesOf(kv.key)),
        goQuote(bytesOf(kv.value)),
        kv.create_revision ?? "0",
        kv.mod_revision ?? "0",
        kv.version ?? "0",
        BigInt(kv.lease ?? 0).toString(16),
      ]),
    }),
  };
}
