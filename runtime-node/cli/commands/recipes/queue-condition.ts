/** `quorate queue condition`: sets and removes the condition that holds back the messages of a queue. */
import type { Command } from "commander";
import { queueState, removeGate, setGate } from "../../../../client/queues/queue-admin.ts";
import type { Gate } from "../../../../core/recipes/queues/queue-gate.ts";
import { CommandError, EXIT } from "../../../exit-codes.ts";
import { newCommand, onCluster, wholeOf } from "../../client-command.ts";
import { shownLine } from "./target-output.ts";

interface SetFlags {
  readonly exists?: string;
  readonly size?: string;
  readonly group?: string;
  readonly has?: string;
  readonly manual?: boolean;
  readonly cycle?: boolean;
  readonly open?: boolean;
}

export function conditionCommand(): Command {
  return newCommand("condition", "hold back the messages of a queue until a condition is met").addCommand(set()).addCommand(remove());
}

function set(): Command {
  const command = newCommand("set", "set the condition of a queue, and print what it waits for", [
    "queue condition set batch --exists index/built",
    "queue condition set batch --group workers --size 3",
    "queue condition set batch --size 100 --cycle",
  ])
    .argument("<queue>", "name of the queue")
    .option("--exists <KEY>", "open when this key exists")
    .option("--size <N>", "open when this many messages are visible; with --group, when the group has this many members")
    .option("--group <NAME>", "the group whose members --size counts")
    .option("--has <NAME>", "open when a message with this name is due")
    .option("--manual", "stay closed until the condition is set with --open, or removed")
    .option("--cycle", "close again whenever the queue is empty")
    .option("--open", "treat the condition as met from the start");
  command.withNotes("Setting the same condition again changes nothing. To close a queue that it has opened, remove it first.");
  return onCluster<SetFlags>(command, async ({ cluster, print }, [queue], flags) => {
    const gate = await setGate(cluster.client(), queue!, gateOf(flags));
    const { held } = await queueState(cluster.client(), queue!);
    const line = held === undefined ? `The condition of ${queue} is set, and is met` : `Queue ${queue} waits for ${held.waitsFor}`;
    print.show(shownLine(line, { ...gate, held }));
  });
}

/** @throws CommandError */
function gateOf({ exists: key, size, group, has, manual, cycle, open = false }: SetFlags): Gate {
  if ([key, size, has, manual].filter((one) => one !== undefined).length !== 1 || (group !== undefined && size === undefined))
    throw new CommandError("give exactly one of --exists, --size, --has and --manual, and --group only with --size", EXIT.usage);
  const common = { open, mode: cycle === true ? "cycle" : "latch" } as const;
  if (key !== undefined) return { kind: "key", key, ...common };
  if (has !== undefined) return { kind: "has", item: has, ...common };
  if (size === undefined) return { kind: "manual", ...common };
  const counted = { size: wholeOf(size, "--size"), ...common };
  return group === undefined ? { kind: "size", ...counted } : { kind: "members", group, ...counted };
}

function remove(): Command {
  const command = newCommand("remove", "remove the condition of a queue, so that its messages are delivered");
  return onCluster(command.argument("<queue>", "name of the queue"), async ({ cluster, print }, [queue]) => {
    await removeGate(cluster.client(), queue!);
    print.show(shownLine(`Queue ${queue} has no condition`, { removed: queue }));
  });
}
