/** The commands of `quorate queue` that list queues, and list, retry and delete messages without taking them. */
import { type Command, Option } from "commander";
import { queueState, redriveDead } from "../../../../client/queues/queue-admin.ts";
import {
  countRetries,
  deleteDead,
  findMessage,
  listDead,
  listDelayed,
  listMessages,
  listRetries,
  purgeMessages,
  runRetries,
  runRetry,
} from "../../../../client/queues/queue-messages.ts";
import { serverOf } from "../../../../client/operations/operation.ts";
import { getTarget } from "../../../../client/push/target.ts";
import { callOf, pathWith } from "../../../../client/wire/calls.ts";
import { bytesMessage } from "../../../../client/wire/v1-messages.ts";
import { utf8Decode } from "../../../../core/bytes/utf8.ts";
import { isQuorateError } from "../../../../core/errors.ts";
import type { RecipeContext } from "../../../../core/recipes/client-port.ts";
import type { QueueHold } from "../../../../core/recipes/queues/queue-gate.ts";
import type { AbsentMessage, MessageStatus, MessageWait, Peeked } from "../../../../core/recipes/queues/queue-status.ts";
import { type ClientCommand, newCommand, onCluster, wholeOf } from "../../client-command.ts";
import { CommandError, EXIT, NotFoundError } from "../../../exit-codes.ts";
import type { Shown } from "../../output/printer.ts";
import { printError } from "../../../visible-text.ts";
import { type Fact, shownFacts, shownLine, shownRows } from "./target-output.ts";

/** Length of a body in a row. JSON output has all of it. */
const PREVIEW_CHARS = 80;
/** Few enough that a busy member counts them well within the timeout of a call. */
const QUEUES_PER_PAGE = 250;

interface ListFlags {
  readonly limit: string;
  readonly after?: string;
}

interface RetryFlags {
  readonly all?: boolean;
}

export function messageCommands(): Command[] {
  const group = newCommand("dead", "list, retry and delete dead letters");
  for (const part of [list(), retry(), remove()]) group.addCommand(part);
  return [queues(), messages(), show(), delayed(), retries(), retryNow(), group, purge()];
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

/** Says why no message was found. It is not an error, because an unknown queue cannot be told from an emptied one. */
async function explainNone(client: RecipeContext, queue: string, searched?: "retries" | "dead"): Promise<void> {
  try {
    const { visible, delayed: waiting, inFlight, dead } = await queueState(client, queue);
    if (searched === "retries" && dead > 0) printError('Note: the queue has dead letters. Use "queue dead list" or "queue dead retry".');
    else if (searched === "dead" && waiting > 0 && (await countRetries(client, queue)) > 0)
      printError('Note: the queue has messages that wait for a retry. Use "queue retries" or "queue retry".');
    else if (visible + waiting + inFlight + dead === 0 && (await getTarget(client, queue)) === null)
      printError(`Note: the queue has no messages and no target. Check its name with "queue list". An app's queues are at URL/ns/NAME.`);
  } catch (error) {
    // The command has succeeded, also if these requests fail.
    if (!isQuorateError(error)) throw error;
  }
}

const timeText = (ms: number | undefined): string | undefined => (ms === undefined ? undefined : new Date(ms).toISOString());
const waitText = ({ text, untilMs }: MessageWait): string => (untilMs === undefined ? text : `${text}, at ${timeText(untilMs)}`);

interface MessagesFlags extends ListFlags {
  readonly state?: MessageStatus["state"];
  readonly group?: string;
}

function messages(): Command {
  const command = listing("messages", "list the messages of a queue, and why each of them waits")
    .addOption(new Option("--state <STATE>", "only messages in this state").choices(["visible", "delayed", "retrying", "inFlight", "dead"]))
    .option("--group <NAME>", "only the messages of this group")
    .option("--after <CURSOR>", "continue after a page, with the cursor that it has printed");
  return onCluster<MessagesFlags>(command, async ({ cluster, print }, [queue], { state, group, after, limit }) => {
    const page = (more: { limit: number; after: string | undefined }) => listMessages(cluster.client(), queue!, { state, group, ...more });
    const all = await page({ limit: wholeOf(limit, "--limit"), after });
    const rows = all.map((one) => {
      const failure = one.error ?? one.reason;
      const why = [...one.waits.map((wait) => `waits for ${waitText(wait)}`), ...(failure === undefined ? [] : [`failed with ${failure}`])];
      return [one.id, one.state, String(one.deliveries), one.group ?? "-", why.join("; ") || "-", previewOf(one)];
    });
    print.show(shownRows(["ID", "STATE", "DELIVERIES", "GROUP", "WHY", "BODY"], rows, all.map(toJson)));
    const cursor = all.at(-1)?.cursor;
    if (cursor === undefined) return after === undefined ? explainNone(cluster.client(), queue!) : undefined;
    if ((await page({ limit: 1, after: cursor })).length > 0) printError(`Note: there are more. Continue with --after ${cursor}`);
  });
}

const ABSENCES: Readonly<Record<Exclude<AbsentMessage["state"], "unknown">, string>> = {
  finished: "finished: its target has accepted it",
  gone: "gone: it has finished or was removed",
  absent: "absent: it has finished or was removed, unless this queue never had it. The history that would tell is compacted",
};

function show(): Command {
  const command = onQueue("show", "print the state of a message or a job's run, its last error, and why it waits");
  command
    .argument("<id>", "ID of the message, as put or enqueue returned it")
    .withNotes("The exit code is 1 if the queue never had the message.");
  return onCluster(command, async ({ cluster, print }, [queue, given]) => {
    const found = await findMessage(cluster.client(), queue!, given!.trim());
    // The JSON format would print a field called `id` as a number.
    const { id: message, ...fields } = "body" in found ? { ...found, body: bytesMessage(found.body) } : found;
    if (found.state === "unknown") throw new NotFoundError(`the message ${message} is unknown: ${queue} never had it`);
    const facts: Fact[] =
      "body" in found
        ? [
            ["state", found.state],
            ...found.waits.map((wait): Fact => ["waits for", waitText(wait)]),
            ["deliveries", String(found.deliveries)],
            ["last error", found.error ?? found.reason],
            ["failed at", timeText(found.failedAtMs)],
            ["consumer", found.consumer],
            ["times out at", timeText(found.until)],
            ["added at", timeText(found.addedAtMs)],
            ["group", found.group],
            ["priority", String(found.priority)],
            ["body", previewOf(found)],
          ]
        : [
            ["state", ABSENCES[found.state]],
            ["finished at", timeText(found.finishedAtMs)],
          ];
    print.show(shownFacts([["message", message], ...facts], { message, ...fields }));
  });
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
    const rows = all.map((one) => [one.id, String(one.deliveries), one.error ?? one.reason ?? "", previewOf(one)]);
    print.show(shownRows(["ID", "DELIVERIES", "REASON", "BODY"], rows, all.map(toJson)));
    if (all.length === 0 && after === undefined) await explainNone(cluster.client(), queue!, "dead");
  });
}

function queues(): Command {
  return onCluster(newCommand("list", "list the queues with their numbers of messages"), async ({ cluster, print }) => {
    const all: (QueueCounts & { readonly name: string })[] = [];
    for await (const { name, visible, delayed, retrying, inFlight, dead, held } of countedQueues(cluster.client()))
      all.push({ name, visible, delayed, retrying, inFlight, dead, ...(held && { held }) });
    const hasHeld = all.some(({ held }) => held !== undefined);
    const heads = ["NAME", "VISIBLE", "DELAYED", "RETRYING", "IN FLIGHT", "DEAD", ...(hasHeld ? ["CONDITION WAITS FOR"] : [])];
    const rows = all.map(({ held, ...one }) => [...Object.values(one).map(String), ...(hasHeld ? [held?.waitsFor ?? ""] : [])]);
    const labelled = all.map(({ name, held, ...counts }) => [
      name,
      ...Object.entries(counts).map((entry) => entry.join("=")),
      ...(held === undefined ? [] : [`held: its condition waits for ${held.waitsFor}`]),
    ]);
    print.show({ ...shownRows(heads, labelled, all), table: () => ({ heads, rows }) });
  });
}

type QueueCounts = Readonly<Record<"visible" | "delayed" | "retrying" | "inFlight" | "dead", number> & { held?: QueueHold }>;

async function* countedQueues(client: RecipeContext): AsyncGenerator<QueueCounts & { readonly name: string }> {
  let after: string | undefined;
  do {
    const path = pathWith("/v1/queues", { after, limit: QUEUES_PER_PAGE, details: true });
    const call = callOf<{ names: string[]; details: QueueCounts[]; more: boolean }>("GET", path, "details");
    const { names, details, more } = await serverOf(client, "listing queues").call(call);
    yield* names.map((name, at) => ({ name, ...details[at]! }));
    after = more ? names.at(-1) : undefined;
  } while (after !== undefined);
}

function retries(): Command {
  const command = listing("retries", "list the messages that wait for a retry, and why they failed");
  command.option("--after <ID>", "continue after this message");
  return onCluster<ListFlags>(command, async ({ cluster, print }, [queue], { limit, after }) => {
    const all = await listRetries(cluster.client(), queue!, { limit: wholeOf(limit, "--limit"), after });
    const rows = all.map((one) => [one.id, String(one.deliveries), new Date(one.dueAtMs).toISOString(), one.error ?? "", previewOf(one)]);
    print.show(shownRows(["ID", "DELIVERIES", "DUE", "ERROR", "BODY"], rows, all.map(toJson)));
    if (all.length === 0 && after === undefined) await explainNone(cluster.client(), queue!, "retries");
  });
}

const retryCommand = (description: string): ClientCommand =>
  onQueue("retry", description).argument("[id]", "ID of the message").option("--all", "retry all of them instead of one");

/** An unset shell variable must not select all messages. */
function selectsAll(id: string | undefined, { all = false }: RetryFlags): boolean {
  if (all === (id !== undefined)) throw new CommandError("give either the ID of a message or --all", EXIT.usage);
  return all;
}

const shownCount = (count: number): Shown => shownLine(`${count} ${count === 1 ? "message" : "messages"} requeued`, { count });

function retryNow(): Command {
  const command = retryCommand("deliver messages that wait for a retry now, without using up an attempt");
  return onCluster<RetryFlags>(command, async ({ cluster, print }, [queue, id], flags) => {
    if (selectsAll(id, flags)) {
      const count = await runRetries(cluster.client(), queue!);
      if (count === 0) await explainNone(cluster.client(), queue!, "retries");
      return print.show(shownCount(count));
    }
    if (!(await runRetry(cluster.client(), queue!, id!)))
      throw new NotFoundError(`${queue} has no message ${id} that waits for a retry. For a dead letter, use: queue dead retry`);
    print.show(shownLine(`Message ${id} requeued`, { requeued: id }));
  });
}

function retry(): Command {
  return onCluster<RetryFlags>(retryCommand("return dead letters to their queue"), async ({ cluster, print }, [queue, id], flags) => {
    if (selectsAll(id, flags)) {
      const count = await redriveDead(cluster.client(), queue!);
      if (count === 0) await explainNone(cluster.client(), queue!, "dead");
      return print.show(shownCount(count));
    }
    if ((await redriveDead(cluster.client(), queue!, { id })) === 0) throw new NotFoundError(`${queue} has no dead letter ${id}`);
    print.show(shownLine(`Message ${id} requeued`, { requeued: id }));
  });
}

function remove(): Command {
  const command = onQueue("delete", "delete a dead letter").argument("<id>", "ID of the message");
  return onCluster(command, async ({ cluster, print }, [queue, id]) => {
    if (!(await deleteDead(cluster.client(), queue!, id!))) throw new NotFoundError(`${queue} has no dead letter ${id}`);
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
