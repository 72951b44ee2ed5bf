/** `quorate queue`: sends, receives, cancels and counts messages of a queue, or deletes it. */
import type { Command } from "commander";
import { queueState } from "../../../../client/queues/queue-admin.ts";
import { takeMessages } from "../../../../client/queues/queue-operations.ts";
import { cancelMessage } from "../../../../client/push/target.ts";
import { type Bytes, fromUint8Array, toUint8Array } from "../../../../core/bytes/bytes.ts";
import { utf8Encode } from "../../../../core/bytes/utf8.ts";
import { isReason } from "../../../../core/errors.ts";
import { deleteQueue } from "../../../../core/recipes/deletion.ts";
import { enqueue } from "../../../../core/recipes/queues/queue.ts";
import { acknowledge, rejectMessage, returnUndelivered } from "../../../../core/recipes/queues/queue-flight.ts";
import { type Message, waitForMessages } from "../../../../core/recipes/queues/queue-take.ts";
import { printError } from "../../../visible-text.ts";
import { durationOf, newCommand, onCluster, type Run, wholeOf } from "../../client-command.ts";
import { printOutages } from "../../../connection/outage-log.ts";
import { throughOutages } from "../../../connection/through-outages.ts";
import { NotFoundError } from "../../../exit-codes.ts";
import { forwardSignals, shutdownSignal } from "./hold-command.ts";
import { untilStopped } from "../../run/program-end.ts";
import { inBackground } from "../../run/guarded-program.ts";
import { conditionCommand } from "./queue-condition.ts";
import { shownFacts } from "./target-output.ts";
import { messageCommands } from "./queue-messages.ts";
import { readStandardInput } from "../../standard-input.ts";
import { valueArgument } from "../../value-argument.ts";

export function command(): Command {
  const group = newCommand("queue", "send, receive and count messages of a queue", [
    'queue put mails \'{"to": "ann"}\' --priority 2',
    "queue take mails -- ./send.sh           # the script reads the message from standard input",
    "queue take mails --follow -- ./send.sh  # until ctrl-C",
    "queue cancel mails 00000000000000000042  # the ID that put printed",
    "queue state mails",
    "queue show mails 00000000000000000042    # why it waits",
    "queue messages mails --group customer-7",
    "queue condition set mails --exists index/built",
    "queue dead list mails",
    "queue delete mails",
  ]);
  for (const part of [put(), take(), cancel(), state(), ...messageCommands(), conditionCommand(), remove()]) group.addCommand(part);
  return group;
}

interface PutFlags {
  readonly delay?: string;
  readonly priority?: string;
  readonly group?: string;
  readonly idempotencyKey?: string;
}

function put(): Command {
  const command = newCommand("put", "add a message to a queue and print its ID")
    .argument("<queue>", "name of the queue")
    .argument("[body]", "content of the message (default: read from standard input)");
  command.option("--delay <DURATION>", "time until the message is delivered (default: 0s)");
  command.option("--priority <N>", "0 to 9; 0 is delivered first (default: 5)");
  command.option("--group <NAME>", "messages of a group are delivered in order, one at a time");
  command.option("--idempotency-key <TEXT>", "a second put with the same key within a day adds no message");
  return onCluster<PutFlags>(command, async ({ cluster, print }, [queue, body], { delay, priority, group, idempotencyKey }) => {
    const bytes = body === undefined ? fromUint8Array(await readStandardInput("a message")) : utf8Encode(valueArgument(body));
    const options = {
      delayMs: delay === undefined ? undefined : durationOf(delay, "--delay"),
      priority: priority === undefined ? undefined : wholeOf(priority, "--priority"),
    };
    const [id = ""] = await enqueue(cluster.client(), queue!, [bytes], { ...options, group, idempotencyKey });
    print.show({ simple: () => `${id}\n`, json: () => ({ message: id }) });
  });
}

interface TakeFlags {
  readonly follow?: boolean;
  readonly visibility: string;
}

function take(): Command {
  const command = newCommand("take", "take a message from a queue, and remove it when the command succeeds");
  command
    .argument("<queue>", "name of the queue")
    .argument("[command...]", "after --: program that reads the message from standard input (default: print and remove the message)");
  command
    .option("--follow", "process message after message")
    .option("--visibility <DURATION>", "time until the message is delivered again", "30s");
  command.withNotes(
    "The exit code is 1 if there is no message. If the program fails, its exit code is returned and the message is delivered again. Signals are passed on to the program, and it is ended if this process is killed.",
  );
  return onCluster<TakeFlags>(command, async (run, [queue, ...words], { follow = false, visibility }) => {
    const shutdown = shutdownSignal();
    const options = { visibilityMs: durationOf(visibility, "--visibility") };
    const context = run.cluster.client();
    if (follow) printOutages(() => run.cluster.hasResponded);
    const givesUp = (): boolean => !follow || shutdown.aborted;
    const retried = <T>(call: () => Promise<T>): Promise<T> => throughOutages(run.cluster, { signal: shutdown, givesUp }, call);
    while (!shutdown.aborted) {
      const taken = await retried(() => takeMessages(context, queue!, options));
      const [message] = taken.messages;
      if (message !== undefined && shutdown.aborted) {
        // Already shutting down: release the message to the next consumer instead of starting the program.
        await returnUndelivered(context, queue!, [message]);
        break;
      }
      if (message !== undefined) await handle(run, context, queue!, message, words, givesUp);
      if (!follow && message === undefined) throw new NotFoundError(`no message is available in ${queue}`);
      if (!follow) return;
      if (message === undefined) await retried(() => waitForMessages(context, queue!, taken, shutdown));
    }
    if (!follow) shutdown.throwIfAborted();
  });
}

async function handle(
  { cluster, print }: Run,
  context: ReturnType<Run["cluster"]["client"]>,
  queue: string,
  message: Message,
  words: readonly string[],
  givesUp: () => boolean,
) {
  const reject = (reason: string): Promise<unknown> => rejectMessage(context, queue, message.receipt!, { reason });
  const code = words.length === 0 ? 0 : await runWith(words, message).catch((error) => notRun(error as Error, reject));
  let attempts = 0;
  try {
    await throughOutages(cluster, { givesUp }, () => {
      attempts++;
      return code === 0 ? acknowledge(context, queue, message.receipt!) : reject(`exit code ${code}`);
    });
  } catch (error) {
    const hasExpiredInOutage = attempts > 1 && isReason(error, "receiptExpired");
    if (!hasExpiredInOutage) throw error;
    return printError(`Warning: message ${message.id} is not removed, because its visibility timeout has expired during an outage.`);
  }
  if (words.length === 0) print.write(`${message.body}\n` as Bytes);
  process.exitCode = code;
}

/** Rejects a message whose program cannot be started. @throws the reason */
async function notRun(error: Error, reject: (reason: string) => Promise<unknown>): Promise<never> {
  await reject(error.message);
  throw error;
}

/** Runs the program. It must not outlive this process, since its message is then redelivered to another consumer. */
async function runWith(words: readonly string[], { id, deliveries, body }: Message): Promise<number> {
  const env = { ...process.env, QUORATE_MESSAGE_ID: id, QUORATE_DELIVERIES: String(deliveries) };
  const sent = new Set<NodeJS.Signals>();
  const stopPassing = forwardSignals((signal) => {
    sent.add(signal);
    job.send(signal);
  });
  const job = inBackground(words, env, toUint8Array(body));
  try {
    return await untilStopped(job, sent);
  } finally {
    stopPassing();
  }
}

function cancel(): Command {
  const command = newCommand("cancel", "remove a delayed message before it is delivered")
    .argument("<queue>", "name of the queue")
    .argument("<id>", "ID of the message, as put printed it");
  return onCluster(command, async ({ cluster, print }, [queue, id]) => {
    if (!(await cancelMessage(cluster.client(), queue!, id!)))
      throw new NotFoundError(`${queue} has no delayed message ${id}: it may be due, delivered or cancelled already`);
    print.show({ simple: () => `Message ${id} cancelled\n`, json: () => ({ cancelled: id }) });
  });
}

function state(): Command {
  return onCluster(
    newCommand("state", "print how many messages are visible, delayed, in flight and dead, and what a condition waits for").argument(
      "<queue>",
      "name of the queue",
    ),
    async ({ cluster, print }, [queue]) => {
      const { visible, delayed, inFlight, dead, oldestAtMs, held, revision } = await queueState(cluster.client(), queue!);
      const counts = { visible, delayed, inFlight, dead };
      const facts = Object.entries(counts).map(([name, count]) => [name, String(count)] as const);
      const hold = held === undefined ? [] : [`its condition waits for ${held.waitsFor}`];
      print.show({
        ...shownFacts([...facts, ["held", hold[0]]], { ...counts, oldestAt: oldestAtMs, held, revision }),
        isEmpty: held === undefined && Object.values(counts).every((count) => count === 0),
        table: () => ({
          heads: ["VISIBLE", "DELAYED", "IN FLIGHT", "DEAD", ...hold.map(() => "HELD")],
          rows: [[...Object.values(counts).map(String), ...hold]],
        }),
      });
    },
  );
}

function remove(): Command {
  const command = newCommand("delete", "delete a queue with all its messages, its limits, its condition and its target");
  return onCluster(command.argument("<queue>", "name of the queue"), async ({ cluster, print }, [queue]) => {
    await deleteQueue(cluster.client(), queue!);
    print.show({ simple: () => `Queue ${queue} deleted\n`, json: () => ({ deleted: queue }) });
  });
}
