/**
 * The command line: finds, loads and runs the command. Mistakes of the user are reported in one line. docs/reference/cli.md lists the exit
 * codes.
 */
import { Command, CommanderError, type Option } from "commander";
import { CATALOGUE, COMMAND_GROUPS } from "./cli/catalogue.ts";
import { globalOptions } from "./connection/client-settings.ts";
import { hideOutages } from "./connection/outage-log.ts";
import { EXIT } from "./exit-codes.ts";
import { SUPERVISOR_FLAG } from "./cli/windows/supervisor-protocol.ts";
import { ConfigError } from "./config/config-error.ts";
import { packageVersion } from "./package-version.ts";
import { printError } from "./visible-text.ts";

/** Exit code of `serve` for a wrong command line. The client commands use that of etcdctl. */
const EXIT_USAGE = 2;

const EXAMPLES = `
Examples:
  quorate dev -- npx next dev
      develop an app with a local store
  quorate serve
      run one member on 127.0.0.1:2379, with its data in ./quorate.data
  quorate put greeting hello
  quorate get greeting
  quorate watch --prefix config/ -- ./reload.sh

  curl http://127.0.0.1:2379/v1/kv/greeting -XPUT -d hello
  curl http://127.0.0.1:2379/v1/kv/greeting

Run quorate COMMAND --help for the flags of a command.`;

/** Runs the command line of the process and sets the exit code. @param given the arguments after `quorate` */
export async function main(given: readonly string[]): Promise<void> {
  if (given[0] === SUPERVISOR_FLAG) return (await import("./cli/windows/supervisor.ts")).supervise();
  const args = asFlags(given);
  const name = nameIn(args);
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    // A member keeps running, whether the pipe is closed or the output is a file on a full disk.
    if (name === "serve") return;
    if (error.code === "EPIPE") process.exit(); // no failure in `quorate watch … | head -1`
    console.error(`Error: the output cannot be written: ${error.message}`);
    process.exit(EXIT.failed);
  });
  if (name === "serve") {
    (await import("./process/heap-size.ts")).correctHeapSize();
    (await import("./process/v8-tuning.ts")).tuneForStartup();
  }
  hideOutages();
  try {
    await run(args);
  } catch (error) {
    const usage = name === undefined || name === "serve" ? EXIT_USAGE : EXIT.usage;
    if (error instanceof CommanderError) process.exitCode = error.exitCode === 0 ? 0 : usage;
    else if (error instanceof ConfigError) {
      printError(`quorate: ${error.message}`);
      process.exitCode = EXIT_USAGE;
    } else throw error;
  }
}

/**
 * Runs a command line.
 * @param before gets the program before it is run
 * @throws CommanderError for an invalid command line, ConfigError for invalid settings
 */
export async function run(args: readonly string[], before: (program: Command) => void = () => {}): Promise<void> {
  const name = nameIn(args);
  const program = await programFor(name);
  before(program);
  await program.parseAsync(await argumentsFor(name, args, program), { from: "user" });
}

/** The program with the named command loaded. For the others, it has only the names and summaries. */
export async function programFor(name: string | undefined): Promise<Command> {
  const program = new Command("quorate");
  program
    .description("A coordination store: etcd's guarantees and wire formats, reachable from anything that can fetch.")
    .version(packageVersion(), "-V, --version", "print the version")
    .exitOverride()
    .showHelpAfterError("(see quorate --help)")
    .addHelpText("after", EXAMPLES);
  for (const [heading, commands] of Object.entries(COMMAND_GROUPS)) {
    program.commandsGroup(`${heading}:`);
    for (const [key, entry] of Object.entries(commands)) {
      if (key !== name) program.addCommand(new Command(key).description(entry.summary));
      else {
        program.addCommand((await entry.load()).command());
        if (entry.onCluster === true) for (const option of globalOptions()) program.addOption(option.helpGroup("Cluster:"));
      }
    }
  }
  return program.helpCommand(true); // lists it in the last group
}

/** The program with all commands loaded, for shell completion and tests. */
export async function programWithAll(): Promise<Command> {
  const program = new Command("quorate");
  for (const option of globalOptions()) program.addOption(option);
  for (const { onCluster, load } of Object.values(CATALOGUE)) {
    const command = (await load()).command();
    if (onCluster === true) for (const option of globalOptions()) command.addOption(option);
    program.addCommand(command);
  }
  return program;
}

/**
 * Rewrites `help lock` to `lock --help`, and `version`, which etcdctl has, to `--version`. An unknown command loses its flags, so that
 * --help does not hide the error.
 */
function asFlags(given: readonly string[]): readonly string[] {
  if (given[0] === "version") return ["--version"];
  const args = given[0] === "help" ? [...given.slice(1), "--help"] : given;
  const name = nameIn(args);
  if (name === "compaction") return args.with(args.indexOf(name), "compact"); // etcdctl's name
  return name === undefined || Object.hasOwn(CATALOGUE, name) ? args : [name];
}

/** The first argument that is neither a flag nor the value of a connection setting. */
function nameIn(args: readonly string[]): string | undefined {
  const withValue = new Set(globalOptions().flatMap(({ required, long, short }) => (required ? [long, short] : [])));
  for (let at = 0; at < args.length; at++) {
    const arg = args[at]!;
    if (!arg.startsWith("-")) return arg;
    if (withValue.has(arg)) at++;
  }
  return undefined;
}

async function argumentsFor(name: string | undefined, args: readonly string[], program: Command): Promise<string[]> {
  if (name === "serve") return (await import("./cli/commands/cluster/serve.ts")).serveArguments(args);
  return name !== undefined && CATALOGUE[name]?.onCluster === true ? rewriteGoFlags(args, program) : [...args];
}

/** Rewrites flags in Go's syntax: `--prefix=true`, `--prefix=false` and `-w=json`. */
function rewriteGoFlags(args: readonly string[], program: Command): string[] {
  const all = (command: Command): readonly Option[] => [...command.options, ...command.commands.flatMap(all)];
  const options = all(program);
  const marks = new Set(options.flatMap((option) => (option.isBoolean() || option.negate ? [option.long] : [])));
  const end = args.indexOf("--");
  const own = end < 0 ? args : args.slice(0, end);
  const written = own.flatMap((arg) => {
    const [, name, value] = /^--([a-z0-9-]+)=(true|false)$/.exec(arg) ?? [];
    if (name !== undefined && marks.has(`--${name}`)) {
      if (value === "true") return [`--${name}`];
      return marks.has(`--no-${name}`) ? [`--no-${name}`] : [];
    }
    return [arg.replace(/^-([a-z])=/, "-$1")];
  });
  return end < 0 ? written : [...written, ...args.slice(end)];
}
