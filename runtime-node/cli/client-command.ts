/**
 * Shared runner of all client commands: it reads the settings, connects to the cluster, runs the command, reports errors in one line, and
 * sets the documented exit code. Each command's file defines its syntax, requests and output.
 */
import { Command, type CommandOptions } from "commander";
import { type QuorateError, isQuorateError, isReason } from "../../core/errors.ts";
import { ConfigError } from "../config/config-error.ts";
import { parseDuration } from "../../core/recipes/durations.ts";
import { printError } from "../visible-text.ts";
import {
  type ClientSettings,
  DEFAULT_ENDPOINT,
  type GivenSettings,
  readClientSettings,
  refuseDefaultStore,
} from "../connection/client-settings.ts";
import { Cluster, type StatusReply } from "../connection/cluster.ts";
import { contextValues } from "../connection/contexts.ts";
import { callEach } from "../connection/each-endpoint.ts";
import { hideOutages } from "../connection/outage-log.ts";
import { CommandError, EXIT, NotFoundError, runnerExit } from "../exit-codes.ts";
import { NamespaceHint } from "./namespace-hint.ts";
import { Printer } from "./output/printer.ts";

/**
 * Timeout of the status requests that diagnose a failed request. It includes a TLS handshake and a password check, so a shorter one would
 * report busy or distant members as unresponsive.
 */
const PROBE_MS = 2_000;

/** The context of a running command. */
export interface Run {
  readonly settings: ClientSettings;
  readonly cluster: Cluster;
  readonly print: Printer;
  /** Aborts when the command ends, to stop its background work. */
  readonly signal: AbortSignal;
  /** Names the namespaces, if the command may have been meant for one. `print` does so for empty results. */
  readonly hintAtNamespaces: () => void;
}

/** A command with examples and notes for --help and docs/reference/cli.md. */
export class ClientCommand extends Command {
  /** Lines without the name of the program. */
  examples: readonly string[] = [];
  notes = "";

  /** Adds a subcommand. If it has no examples, it inherits the group's examples that use it. */
  override addCommand(part: Command, options?: CommandOptions): this {
    const name = `${this.name()} ${part.name()}`;
    part.showHelpAfterError(helpAt(name));
    if (part instanceof ClientCommand && part.examples.length === 0) part.examples = this.examples.filter((line) => line.startsWith(name));
    return super.addCommand(part, options);
  }

  /** Adds text below the flags. @param notes are wrapped to the terminal, except for indented lines */
  withNotes(notes: string): this {
    this.notes = notes.trim().replaceAll(/(?<=\S)\n(?=\S)/g, " ");
    return this.addHelpText("after", () => `\n${this.createHelp().boxWrap(this.notes, process.stdout.columns ?? 80)}`);
  }
}

const helpAt = (name: string): string => `(see quorate ${name} --help)`;

/** Creates a command or a group of commands. @param examples lines without the name of the program */
export function newCommand(name: string, description: string, examples: readonly string[] = []): ClientCommand {
  const command = new ClientCommand(name);
  command.examples = examples;
  command.description(description).exitOverride().allowExcessArguments(false);
  command.showHelpAfterError(helpAt(name)).configureHelp({ showGlobalOptions: true });
  command.addHelpText("after", () => {
    const lines = command.examples.map((line) => `\n  quorate ${line}`);
    return lines.length === 0 ? "" : `\nExamples:${lines.join("")}`;
  });
  return command;
}

/**
 * Sets the action of a command that needs a cluster.
 * @param action gets the positional arguments and the command's own options
 * @param runsProgram whether these arguments run a program whose exit code is returned. Failures then have the codes of `RUNNER_EXIT`
 * @param readSettings for a command whose own options affect the connection
 */
export function onCluster<Flags extends object>(
  command: Command,
  action: (run: Run, args: readonly string[], flags: Flags) => Promise<void>,
  runsProgram: (args: readonly string[]) => boolean = () => false,
  readSettings: (command: Command) => ClientSettings = settingsOf,
): Command {
  return command.action(async () => {
    const exitCode = (code: number, error: unknown): number => (runsProgram(command.args) ? runnerExit(code, error) : code);
    await reportErrors(async () => {
      const given = readSettings(command);
      if (APP_WRITERS.has(firstWordOf(command))) refuseDefaultStore(command.optsWithGlobals<GivenSettings>(), process.env, given.endpoints);
      const cluster = await Cluster.open(given);
      const { settings } = cluster;
      const end = new AbortController();
      const hint = new NamespaceHint(cluster);
      const hintAtNamespaces = (): void => hint.give();
      try {
        const print = new Printer(settings, { onEmpty: hintAtNamespaces, command: firstWordOf(command) });
        const run = { settings, cluster, print, signal: end.signal, hintAtNamespaces };
        await action(run, command.args, command.opts<Flags>());
      } catch (error) {
        if (isMissingInStore(command, error)) hint.give();
        hideOutages(); // the diagnosis below would report the same outage
        if (!isQuorateError(error) || error.reason !== "timeout") throw error;
        throw new CommandError(await explainTimeout(cluster, error));
      } finally {
        end.abort();
        await hint.settled();
        cluster.close();
      }
    }, exitCode);
  });
}

/** `lease` for `quorate lease grant`. */
const firstWordOf = (command: Command): string => (command.parent?.parent ? firstWordOf(command.parent) : command.name());

/**
 * The commands and groups that change an app's data. The others can mean the default store beside an app's `QUORATE_URL`: an operator
 * administers the cluster there, and `lock` or `run` passes that variable to its program.
 */
const APP_WRITERS = new Set("put del txn undo import config queue target schedule subscription jobs service".split(" "));

/** Groups whose commands name a namespace themselves. */
const NAMESPACE_GROUPS = new Set(["namespace", "app"]);

function isMissingInStore(command: Command, error: unknown): boolean {
  return error instanceof NotFoundError || (isReason(error, "nothingThere") && !NAMESPACE_GROUPS.has(command.parent?.name() ?? ""));
}

/** Reads the settings from flags, variables and the context. @throws CommandError for invalid ones */
export function settingsOf(command: Command, defaultEndpoint?: string): ClientSettings {
  const flags = command.optsWithGlobals<GivenSettings>();
  const named = typeof flags.context === "string" ? flags.context : undefined;
  return readClientSettings(flags, process.env, contextValues(named, process.env), defaultEndpoint);
}

/** Like `settingsOf`, for a command that connects to no store, and therefore needs no address. */
export function outputSettingsOf(command: Command): ClientSettings {
  const flags = command.optsWithGlobals<GivenSettings>();
  const named = typeof flags.context === "string" ? flags.context : undefined;
  return readClientSettings({ ...flags, endpoints: DEFAULT_ENDPOINT }, process.env, contextValues(named, process.env));
}

/**
 * Runs an action, reports an expected error in one line, and sets the exit code. Rethrows unexpected errors, which are bugs.
 * @param exitCode changes the code for an error
 */
export async function reportErrors(
  action: () => Promise<void>,
  exitCode: (code: number, error: unknown) => number = (code) => code,
): Promise<void> {
  try {
    await action();
  } catch (error) {
    if (!isExpected(error)) throw error;
    process.exitCode = exitCode(codeFor(error), error);
    const message = isHostError(error) ? hostProblem(error) : `${error.message.trimEnd()}${adviceFor(error)}`;
    if (message !== "") printError(`Error: ${message}`);
  }
}

type Expected = CommandError | ConfigError | QuorateError | NodeJS.ErrnoException;

const isExpected = (error: unknown): error is Expected =>
  error instanceof CommandError || error instanceof ConfigError || isQuorateError(error) || isHostError(error);

function codeFor(error: Expected): number {
  if (error instanceof CommandError) return error.exitCode;
  if (error instanceof ConfigError) return EXIT.usage;
  return isQuorateError(error) && error.reason === "authFailed" ? EXIT.connection : EXIT.failed;
}

/** Explains a timeout by the status of the members. */
async function explainTimeout(cluster: Cluster, error: QuorateError): Promise<string> {
  const { endpoints, commandTimeoutMs } = cluster.settings;
  const members = await callEach<StatusReply>(cluster, endpoints, "maintenance/status", {}, AbortSignal.timeout(PROBE_MS));
  const problems = members.flatMap((one) => {
    if (!("reply" in one)) return [`${one.endpoint} does not respond`];
    return (one.reply.leader ?? "0") === "0" ? [`${one.endpoint} has no leader`] : [];
  });
  const advice = ". Check that a majority of the members is running and can reach each other";
  const why = problems.length === 0 ? " (see --command-timeout)" : `: ${problems.join(", ")}${advice}`;
  const unsure = error.details["outcome"] === "unknown" ? ". The request may or may not have been applied" : "";
  return `no answer within ${commandTimeoutMs / 1_000} s${why}${unsure}`;
}

/** Advice to append to an error whose own text does not say how to fix it. */
function adviceFor(error: Error): string {
  if (isQuorateError(error) && error.details["outcome"] === "unknown") return ". The request may or may not have been applied";
  if (/user name is empty|no credentials were sent|needs a login/.test(error.message))
    return ": authenticate with --user NAME:PASSWORD or --token";
  // `app sync` also calls the app, and has its own advice for that.
  if (/ECONNREFUSED|ENOTFOUND/.test(error.message) && !/Check that the app/.test(error.message))
    return ". Check that the member is running and that --endpoints has its address";
  return error.message.includes("HTTP request to an HTTPS server") ? " Use https:// in --endpoints" : "";
}

const isHostError = (error: unknown): error is NodeJS.ErrnoException =>
  error instanceof Error && typeof (error as NodeJS.ErrnoException).code === "string" && "syscall" in error;

/** Describes common file errors in words. */
function hostProblem({ code = "", path = "a file", message }: NodeJS.ErrnoException): string {
  const problem: Record<string, string> = {
    ENOENT: "does not exist",
    EACCES: "is not accessible: permission denied",
    EPERM: "is not accessible: operation not permitted",
    EROFS: "is on a read-only file system",
    ENOTDIR: "cannot exist: a part of the path is a file, not a directory",
    ENOSPC: "cannot be written: no space left on the disk",
    ENAMETOOLONG: "cannot be created: the name is too long",
  };
  return problem[code] === undefined ? message : `${path} ${problem[code]} (${code})`;
}

/** Parses an integer as Go's flags do. @throws CommandError */
export function wholeOf(text: string, what: string): number {
  const value = Number(text);
  if (/^-?[0-9]+$/.test(text) && Number.isSafeInteger(value)) return value;
  throw new CommandError(`${what} ${JSON.stringify(text)} is not a whole number`, EXIT.usage);
}

/** Parses a whole number of seconds, as etcdctl takes it, or a duration, which is rounded up to seconds. @throws CommandError */
export function secondsOf(text: string, what: string): number {
  if (/^-?[0-9]+$/.test(text)) return wholeOf(text, what);
  const ms = parseDuration(text);
  if (ms !== undefined) return Math.ceil(Math.round(ms) / 1_000);
  throw new CommandError(`${what} ${JSON.stringify(text)} is not a whole number of seconds or a duration such as 1m30s`, EXIT.usage);
}

/** Parses a duration. @returns milliseconds @throws CommandError */
export function durationOf(text: string, flag: string): number {
  const ms = parseDuration(text);
  if (ms === undefined) throw new CommandError(`${flag} is ${JSON.stringify(text)}; expected a duration such as 10s`, EXIT.usage);
  return ms;
}

/** Parses a hexadecimal ID, the form in which IDs are printed. @returns decimal digits @throws CommandError */
export function idOf(text: string, what: string): string {
  if (/^[0-9a-fA-F]{1,16}$/.test(text)) return BigInt(`0x${text}`).toString();
  throw new CommandError(`bad ${what} ${JSON.stringify(text)}, expecting ID in Hex`, EXIT.usage);
}

/** Formats an ID in hexadecimal digits. @param id decimal; undefined, an omitted field, is zero */
export const hexOf = (id: string | undefined, digits = 1): string =>
  BigInt(id ?? 0)
    .toString(16)
    .padStart(digits, "0");
