/** docs/reference/cli.md is generated from the commands by `node scripts/cli-page.ts`. */
import { writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import type { Argument, Command, Option } from "commander";
import { CATALOGUE } from "../runtime-node/cli/catalogue.ts";
import { globalOptions } from "../runtime-node/cli/connection/client-settings.ts";

export const CLI_PAGE = fileURLToPath(new URL("../docs/reference/cli.md", import.meta.url));

const HEAD = `# The \`quorate\` command

<!-- Made from runtime-node/cli by \`npm run docs:generate\`; a test compares them. -->

This page lists all commands and flags, with their defaults in parentheses. \`quorate COMMAND --help\` adds details and examples. \`quorate serve\` has [its own page](configuration.md).

Commands that also exist in \`etcdctl\` 3.4 have the same flags, output and exit codes, so those flags are listed without a description. These are the differences:

- \`endpoint health\` writes to standard output.
- \`lock\` and \`elect\` return the exit code of the program that they run, and take the lock of \`/v1/locks\`, not that of \`etcdctl\` (\`--etcd\`).
- There is no output format \`protobuf\`, and \`ETCDCTL_*\` variables are not read.
- \`--debug\`, \`--insecure-transport\`, \`--keepalive-time\` and \`--keepalive-timeout\` have no effect.

## Settings of all client commands

A flag takes precedence over its variable, and a variable over the [context](#quorate-context). This also decides between a user and a token: \`--token\` wins over \`QUORATE_USER\`. If both are flags or both are variables, the user wins and the command prints a warning. With several endpoints, a command goes to a member that answers and knows a leader.
`;

const EXITS = `
## Exit codes

- 0: success.
- 1: the store refused or could not be reached, or a lock was lost.
- 2: wrong name or password, or the lease to renew is gone; for \`serve\`, a wrong command line.
- 3: invalid data on standard input.
- 4: an output format, order or consistency that does not exist.
- 5: the history that a watch needs has been compacted.
- 128: wrong command line.

\`lock\` and \`elect\` return the exit code of their program, or 128 plus the number of the signal that ended it. Their own failures are:

- 123: the lock or leadership was lost, and the program was ended.
- 124: the lock was not free within \`--wait\`; the program was not started.
- 125: another failure, such as a store that does not answer.
- 126, 127: the program cannot be started, or does not exist.
`;

/** A flag or argument shared by this many commands is described once, at the top. */
const SHARED_BY = 2;
/** Matches argument descriptions that add information to the name. */
const INFORMATIVE = /--|[;:]/;
/** Commands whose flags are those of etcdctl: users know them, and `--help` describes them. */
const OF_ETCDCTL: ReadonlySet<string> = new Set(
  "put get del txn watch compact lease member move-leader alarm defrag auth user role".split(" "),
);
/** Words that add nothing to the name of a command. */
const STOP_WORDS = new Set(["a", "all", "from", "of", "the", "to"]);

/** The text of docs/reference/cli.md. */
export async function cliPage(): Promise<string> {
  const groups = await Promise.all(
    Object.entries(CATALOGUE)
      .filter(([name]) => name !== "serve")
      .map(async ([, { load }]) => (await load()).command()),
  );
  const terms = groups
    .filter((group) => !OF_ETCDCTL.has(group.name()))
    .flatMap((group) => [group, ...group.commands])
    .flatMap(termsOf);
  const shared = new Set(terms.filter((term) => terms.filter((one) => one === term).length >= SHARED_BY));
  const settings = globalOptions()
    .filter(({ hidden }) => !hidden)
    .map((option) => `- ${termOf(option.flags, option)}`);
  const common = [
    "\n## Common flags\n\nCommands name these without a description:\n",
    ...[...shared].filter((term) => term.startsWith("`-")).map((term) => `- ${term}`),
  ];
  const sections = groups.flatMap((group) => ["", ...sectionOf(group, shared)]);
  return `${[HEAD, ...settings, EXITS.trimEnd(), ...common, ...sections].join("\n")}\n`;
}

/** A command with its flags, or a group with its commands. */
function sectionOf(group: Command, shared: ReadonlySet<string>): string[] {
  const isNamed = (term: string): boolean => term.startsWith("`-") && (shared.has(term) || OF_ETCDCTL.has(group.name()));
  /** The description of a command, and the flags that are listed by name only. */
  const summary = (command: Command): string => {
    const flags = termsOf(command).filter(isNamed);
    const named = flags.map((term) => term.split(": ")[0]!).join(", ");
    return `${repeatsName(command) ? "" : sentence(command)} ${named}`.trim();
  };
  const items = (command: Command): string[] => termsOf(command).filter((term) => !isNamed(term));
  const title = `## \`quorate ${usageOf(group)}\`\n`;
  if (group.commands.length === 0) {
    const flags = items(group).map((item) => `- ${item}`);
    return [title, summary(group), ...(flags.length === 0 ? [] : [""]), ...flags];
  }
  const parts = group.commands.flatMap((part) => [
    `- \`${usageOf(part)}\`: ${summary(part)}`.replace(/: $/, ""),
    ...items(part).map((item) => `  - ${item}`),
  ]);
  return [title, ...parts]; // the subcommands describe the group
}

/** The name with the arguments. */
function usageOf(command: Command): string {
  const args = command.registeredArguments.map((one) => (one.required ? `<${one.name()}>` : `[${one.name()}${one.variadic ? "..." : ""}]`));
  return [command.name(), ...args].join(" ");
}

/** Whether the description has only words of the name, as that of `user delete`. */
function repeatsName(command: Command): boolean {
  const name = `${command.parent?.name() ?? ""} ${command.name()}`;
  return command
    .description()
    .split(" ")
    .every((word) => STOP_WORDS.has(word) || name.includes(word.replace(/s$/, "")));
}

function sentence(command: Command): string {
  const description = command.description();
  return `${description[0]!.toUpperCase()}${description.slice(1)}.`;
}

/** The flags of a command, and the arguments that need a description, each as an item of a list. */
const termsOf = (command: Command): string[] => [
  ...command.registeredArguments
    .filter(({ description }) => INFORMATIVE.test(description.replace(DEFAULT, "")))
    .map((one) => termOf(one.name(), one)),
  ...command.options.map((one) => termOf(one.flags, one)),
];

/** The default in a description, if it stands at its end or before the variable. */
const DEFAULT = / \(default: ([^()]+)\)/;

/** A flag in the form `--ttl=SECONDS`, with its default. */
function termOf(name: string, one: Argument | Option): string {
  const [, described] = DEFAULT.exec(one.description) ?? [];
  const value =
    described ??
    one.defaultValueDescription ??
    (typeof one.defaultValue === "boolean" ? undefined : (one.defaultValue as string | undefined));
  const isWord = value !== undefined && !value.includes(" "); // a literal such as 5s, not a description
  return `\`${name.replace(/ <(.+)>$/, "=$1")}\`${isWord ? ` (${value})` : ""}: ${one.description.replace(DEFAULT, "")}`;
}

if (import.meta.main) writeFileSync(CLI_PAGE, await cliPage());
