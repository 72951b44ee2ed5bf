/**
 * `quorate watch`: prints changes as they happen, or runs a command for each. If a member fails, the watch continues at another one,
 * without missing or repeating events.
 */
import { spawn } from "node:child_process";
import { addAbortSignal } from "node:stream";
import { type Command, CommanderError } from "commander";
import { encodeBase64 } from "../../../../core/bytes/base64.ts";
import { type Bytes, EMPTY } from "../../../../core/bytes/bytes.ts";
import { isQuorateError } from "../../../../core/errors.ts";
import type { WatchBatch } from "../../../../core/recipes/client-port.ts";
import type { KeyValue as StoredKeyValue } from "../../../../core/store/command.ts";
import { printError } from "../../../visible-text.ts";
import { newCommand, onCluster, type Run, wholeOf } from "../../client-command.ts";
import { printOutages } from "../../../connection/outage-log.ts";
import type { Header } from "../../../connection/cluster.ts";
import { CommandError, EXIT } from "../../../exit-codes.ts";
import { goQuote } from "../../output/go-quote.ts";
import { END, rangeOf } from "./key-range.ts";
import { type KeyValue, headerFields, kvFields, kvLines } from "../../output/messages.ts";
import { type FieldLine, type Printer, bytesOf } from "../../output/printer.ts";
import { type SplitArguments, splitArguments } from "../../separator.ts";
import { linesOfStandardInput } from "../../standard-input.ts";
import type { Environment } from "../../windows/installed.ts";
import { requireShell } from "../../windows/unsupported-flags.ts";
import { wordsOf } from "./txn.ts";

interface WatchFlags {
  readonly prefix?: boolean;
  readonly rev?: string;
  readonly prevKv?: boolean;
  readonly interactive?: boolean;
  readonly exec?: string;
}

interface Watched {
  readonly key: string;
  readonly end: string | undefined;
  /** Program and arguments to run for each event. Empty: only print. */
  readonly command: readonly string[];
  readonly flags: WatchFlags;
}

function watchSyntax(): Command {
  const command = newCommand("watch", "print changes as they happen, or run a command for each", [
    "watch greeting",
    "watch --prefix config/ -- ./reload.sh",
    "watch greeting --exec 'date >> changes; ./reload.sh'",
    "watch greeting --rev 42      # changes since revision 42, then new ones",
    "watch -i                     # reads lines such as: watch greeting",
  ]);
  command
    .argument("[key]", "key to watch, or the start of the range")
    .argument("[end]", END)
    .argument("[command...]", "after --: program to run for each change, without a shell");
  command.option("--prefix", "all keys that start with the key");
  command.option("--rev <N>", "start at this revision (default: only new changes)");
  command.option("--prev-kv", "also print the previous key and value");
  command.option("--exec <LINE>", "shell command to run for each change");
  command.option("-i, --interactive", "read watch commands from standard input, one per line");
  command.withNotes(
    "The command gets the change in the variables ETCD_WATCH_REVISION, ETCD_WATCH_EVENT_TYPE, ETCD_WATCH_KEY and ETCD_WATCH_VALUE. " +
      "It takes about a minute to notice that a member is silent or has no leader.",
  );
  return command;
}

export function command(): Command {
  const syntax = watchSyntax();
  return onCluster<WatchFlags>(syntax, async (run, _, flags) => {
    if (flags.interactive === true) return interactive(run);
    return follow(run, watchedOf(splitArguments(process.argv, syntax.args), flags));
  });
}

/** @throws CommandError */
function watchedOf({ before: keys, behind: command }: SplitArguments, flags: WatchFlags): Watched {
  if (command !== undefined && command.length === 0) {
    throw new CommandError("bad number of arguments (found separator --, but no commands)", EXIT.usage);
  }
  if (command !== undefined && flags.exec !== undefined) {
    throw new CommandError("use either --exec or a command after --, not both", EXIT.usage);
  }
  if (keys.length === 0 || keys.length > 2) {
    throw new CommandError("bad number of arguments: expected a key, or a key and the end of a range", EXIT.usage);
  }
  if (flags.exec !== undefined) requireShell("--exec");
  const line = flags.exec === undefined ? [] : ["sh", "-c", flags.exec];
  return { key: keys[0]!, end: keys[1], command: command ?? line, flags };
}

/**
 * Starts a watch for each line such as `watch greeting --prefix`; all of them run at the same time.
 * @throws CommandError at the end of input
 */
async function interactive(run: Run): Promise<void> {
  let fail: (error: unknown) => void = () => {};
  const failed = new Promise<never>((_, reject) => (fail = reject));
  const read = async (): Promise<never> => {
    for await (const lines of linesOfStandardInput(addAbortSignal(run.signal, process.stdin))) {
      for (const line of lines) {
        try {
          const watched = parseLine(line);
          if (watched !== undefined) void follow(run, watched).catch(fail);
        } catch (error) {
          if (!(error instanceof CommandError || error instanceof CommanderError)) throw error;
          printError(error.message);
        }
      }
    }
    throw new CommandError("Error reading watch request line: EOF", EXIT.input);
  };
  // A failed watch ends the whole command.
  return Promise.race([read(), failed]);
}

/** @returns undefined for an empty line or `progress` @throws CommandError or CommanderError for an invalid line */
function parseLine(line: string): Watched | undefined {
  const words = wordsOf(line);
  if (words.length === 0 || words[0] === "progress") return undefined; // etcdctl requests a progress notification here
  if (words[0] !== "watch") throw new CommandError(`Invalid command ${line} (only support watch)`);
  const syntax = watchSyntax()
    .configureOutput({ writeErr: () => {} })
    .action(() => {});
  syntax.parse(words.slice(1), { from: "user" });
  return watchedOf(splitArguments(words, syntax.args), syntax.opts<WatchFlags>());
}

async function follow({ cluster, print, signal }: Run, { key, end, command, flags }: Watched): Promise<void> {
  const range = rangeOf(key, end, { prefix: flags.prefix === true });
  const rev = wholeOf(flags.rev ?? "0", "--rev");
  // Without --rev, the watch starts after the current revision.
  const { header = {} } = await cluster.call<{ header?: Header }>("maintenance/status", {}, { repeatable: true });
  printOutages();
  const startRevision = rev > 0 ? rev : Number(header.revision ?? 0) + 1;
  const request = {
    key: bytesOf(range.key),
    end: range.range_end === undefined ? EMPTY : bytesOf(range.range_end),
    startRevision,
    resumes: rev <= Number(header.revision ?? 0) + 1, // like etcdctl, it waits for a future revision
    prevKv: flags.prevKv === true,
    signal,
  };
  try {
    for await (const batch of cluster.store.watch(request)) {
      show(print, header, batch);
      if (command.length > 0) for (const event of batch.events) await runFor(command, batch.revision, event);
    }
  } catch (error) {
    if (!isQuorateError(error) || error.reason !== "compacted") throw error;
    printError(`watch was canceled (${error.message})`);
    throw new CommandError("watch is canceled by the server", EXIT.interrupted);
  }
}

type Event = WatchBatch["events"][number];

const typeOf = ({ type }: Event): string => (type === "delete" ? "DELETE" : "PUT");

function messageOf({ key, value, createRevision, modRevision, version, lease }: StoredKeyValue): KeyValue {
  return {
    key: encodeBase64(key),
    ...(createRevision === 0 ? {} : { create_revision: String(createRevision) }),
    mod_revision: String(modRevision),
    ...(version === 0 ? {} : { version: String(version) }),
    ...(value === "" ? {} : { value: encodeBase64(value) }),
    ...(lease === "0" ? {} : { lease }),
  };
}

/** @param initial the header of the member's status when the watch started; its revision is updated with each batch */
function show(print: Printer, initial: Header, { events, revision }: WatchBatch): void {
  const shown = events.map((event) => ({
    type: typeOf(event),
    kv: messageOf(event.kv),
    prev: event.prev === null ? undefined : messageOf(event.prev),
  }));
  const header = { ...initial, revision: String(Math.max(revision, Number(initial.revision ?? 0))) };
  print.show({
    simple: () =>
      shown
        .map(({ type, kv, prev }) => `${type}\n${prev === undefined ? "" : kvLines(print, prev)}${kvLines(print, kv)}`)
        .join("") as Bytes,
    json: () => ({
      Header: header,
      Events: shown.map(({ type, kv, prev }) => ({ type, kv, ...(prev === undefined ? {} : { prev_kv: prev }) })),
      CompactRevision: 0,
      Canceled: false,
      Created: false,
    }),
    fields: () => [
      ...headerFields(header),
      ...shown.flatMap(({ type, kv, prev }): FieldLine[] => [
        ["Type", type],
        ...(prev === undefined ? [] : kvFields("Prev", prev)),
        ...kvFields("", kv),
      ]),
    ],
  });
}

/** Runs the command for one event and waits until it ends. @throws CommandError if it fails */
async function runFor(command: readonly string[], revision: number, event: Event): Promise<void> {
  const env = {
    ...process.env,
    ETCD_WATCH_REVISION: String(revision),
    ETCD_WATCH_EVENT_TYPE: JSON.stringify(typeOf(event)),
    ETCD_WATCH_KEY: goQuote(event.kv.key),
    ETCD_WATCH_VALUE: goQuote(event.kv.value),
  };
  const why = await failureOf(command, env);
  if (why === undefined) return;
  printError(`command ${JSON.stringify(command)} error (${why})`);
  throw new CommandError("", EXIT.failed);
}

/** Runs a command. @returns why it has failed, or undefined if it has succeeded */
async function failureOf(command: readonly string[], env: Environment): Promise<string | undefined> {
  if (process.platform === "win32") {
    const { startProgram } = await import("../../windows/start-program.ts");
    const outcome = await startProgram(command, env, process.cwd()).ended;
    if ("failure" in outcome) return outcome.failure.message;
    return outcome.exitCode === 0 ? undefined : `exit status ${outcome.exitCode}`;
  }
  const child = spawn(command[0]!, command.slice(1), { stdio: "inherit", env });
  return new Promise((resolve) => {
    child.once("error", ({ message }) => resolve(message));
    child.once("exit", (code, signal) => resolve(code === 0 ? undefined : signal === null ? `exit status ${code}` : `signal: ${signal}`));
  });
}
