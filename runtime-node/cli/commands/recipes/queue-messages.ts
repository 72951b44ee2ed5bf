/** The commands of `quorate queue` that list, retry and delete messages without taking them. */
import type { Command } from "commander";
import { redriveDead } from "../../../../client/operations/queue-admin.ts";
import { deleteDead, listDead, listDelayed, purgeMessages } from "../../../../client/operations/queue-messages.ts";
import { bytesMessage } from "../../../../client/v1-messages.ts";
import { utf8Decode } from "../../../../core/bytes/utf8.ts";
import type { Peeked } from "../../../../core/recipes/queues/queue-state.ts";
import { type ClientCommand, newCommand, onCluster, wholeOf } from "../../client-command.ts";
import { CommandError } from "../../exit-codes.ts";
import { shownLine, shownRows } from "./target-output.ts";

/** Length of a body in a row. JSON output has all of it. */
const PREVIEW_CHARS = 80;

interface ListFlags {
  readonly limit: string;
  readonly after?: string;
}

export function messageCommands(): Command[] {
  const group = newCommand("dead", "list, retry and delete dead letters");
  for (const part of [list(), retry(), remove()]) group.addCommand(part);
  return [delayed(), group, purge()];
}

const onQueue = (name: string, description: string): ClientCommand =>
  newCommand(name, description).argument("<queue>", "name of the queue");

const listing = (name: string, description: string): ClientCommand =>
  onQueue(name, description).option("--limit <N>", "messages to list at most, up to 1000", "100");

const toJson = (message: Peeked): object => ({ ...message, body: bytesMessage(message.body) });

function previewOf({ body }: Peeked): string {
  const text = utf8Decode(body);
  return text.length > PREVIEW_CHARS ? `${text.slice(0, PREVIEW_CHARS)}…` : text;
}

function delayed(): Command {
  const command = listing("delayed", "list the messages that are delayed or wait for a retry");
  return onCluster<ListFlags>(command, async ({ cluster, print }, [queue], { limit }) => {
    const all = await listDelayed(cluster.client(), queue!, { limit: wholeOf(limit, "--limit") });
    const rows = all.map((one) => [one.id, String(one.deliveries), new Date(one.dueAtMs).toISOString(), previewOf(one)]);
    print.show(shownRows(["ID", "DELIVERIES", "DUE", "BODY"], rows, all.map(toJson)));
  });
}

function list(): Command {
  const command = listing("list", "list dead letters, and why they failed").option("--after <ID>", "continue after this message");
  return onCluster<ListFlags>(command, async ({ cluster, print }, [queue], { limit, after }) => {
    const all = await listDead(cluster.client(), queue!, { limit: wholeOf(limit, "--limit"), after });
    const rows = all.map((one) => [one.id, String(one.deliveries), one.reason ?? "", previewOf(one)]);
    print.show(shownRows(["ID", "DELIVERIES", "REASON", "BODY"], rows, all.map(toJson)));
  });
}

function retry(): Command {
  const command = onQueue("retry", "return a dead letter to its queue").argument("<id>", "ID of the message");
  return onCluster(command, async ({ cluster, print }, [queue, id]) => {
    if ((await redriveDead(cluster.client(), queue!, { id })) === 0) throw new CommandError(`${queue} has no dead letter ${id}`);
    print.show(shownLine(`Message ${id} requeued`, { requeued: id }));
  });
}

function remove(): Command {
  const command = onQueue("delete", "delete a dead letter").argument("<id>", "ID of the message");
  return onCluster(command, async ({ cluster, print }, [queue, id]) => {
    if (!(await deleteDead(cluster.client(), queue!, id!))) throw new CommandError(`${queue} has no dead letter ${id}`);
    print.show(shownLine(`Message ${id} deleted`, { deleted: id }));
  });
}

function purge(): Command {
  const command = onQueue("purge", "delete all messages, also dead letters; keep the limits, condition and target");
  return onCluster(command, async ({ cluster, print }, [queue]) => {
    await purgeMessages(cluster.client(), queue!);
    print.show(shownLine(`Queue ${queue} purged`, { purged: queue }));
  });
}
