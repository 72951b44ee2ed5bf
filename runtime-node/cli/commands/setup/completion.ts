/**
 * `quorate completion`: prints scripts that complete commands, flags and known values, generated from the commands themselves. While the
 * user types, `quorate` itself runs only to list the names of contexts.
 */
import { Argument, type Command } from "commander";
import { newCommand, reportErrors } from "../../client-command.ts";
import { FORMATS } from "../../../connection/client-settings.ts";
import { SORT_TARGETS } from "../keys/get.ts";

const SHELLS = ["bash", "zsh", "fish"] as const;

export function command(): Command {
  const command = newCommand("completion", "print a completion script for bash, zsh or fish", [
    "completion bash > /etc/bash_completion.d/quorate",
    "completion zsh > ~/.quorate.zsh    # and in ~/.zshrc: autoload -U compinit && compinit; source ~/.quorate.zsh",
    "completion fish > ~/.config/fish/completions/quorate.fish",
  ]);
  command.addArgument(new Argument("<shell>", SHELLS.join(", ")).choices(SHELLS));
  return command.action(() =>
    reportErrors(async () => {
      const { programWithAll } = await import("../../../main.ts");
      const nodes = nodesOf(await programWithAll());
      const [shell] = command.args;
      if (shell === "fish") return console.log(fish(nodes));
      console.log(shell === "zsh" ? `autoload -U +X bashcompinit && bashcompinit\n${bash(nodes)}` : bash(nodes));
    }),
  );
}

/** Known values of flags. For other flags with a value, file names are offered. */
const VALUES: Readonly<Record<string, readonly string[]>> = {
  "--write-out": FORMATS,
  "--order": ["ASCEND", "DESCEND"],
  "--sort-by": Object.keys(SORT_TARGETS),
  "--consistency": ["l", "s"],
};

/** Commands whose argument is the name of a context. */
const OF_CONTEXTS: readonly string[] = ["context use", "context remove"];

interface Flag {
  readonly long: string;
  readonly short: string | undefined;
  readonly takesValue: boolean;
  readonly description: string;
}

interface Node {
  /** Names of the command and its groups, without `quorate`. */
  readonly path: string;
  readonly parts: readonly { readonly name: string; readonly description: string }[];
  readonly flags: readonly Flag[];
}

function nodesOf(command: Command, above = ""): Node[] {
  const flags = command.options.flatMap(({ long, short, required, description, hidden }): Flag[] =>
    !long || hidden ? [] : [{ long, short, takesValue: required, description: description ?? "" }],
  );
  const chosen = (command.registeredArguments[0]?.argChoices ?? []).map((name) => ({ name, description: "" }));
  const parts = [...command.commands.map((part) => ({ name: part.name(), description: part.description() })), ...chosen];
  return [
    { path: above, parts, flags: [...flags, { long: "--help", short: "-h", takesValue: false, description: "display help for command" }] },
    ...command.commands.flatMap((part) => {
      const below = nodesOf(part, `${above} ${part.name()}`.trim());
      if (command.parent === null) return below; // the commands repeat those flags of the program that they use
      // Subcommands inherit the flags of their group.
      return below.map((node) => ({
        ...node,
        flags: [...node.flags, ...flags.filter(({ long }) => !node.flags.some((one) => one.long === long))],
      }));
    }),
  ];
}

/** Also works in zsh with bashcompinit, which forbids a variable named `path` and lengths in slices that start with a letter. */
function bash(nodes: readonly Node[]): string {
  const cases = nodes.map(({ path, parts, flags }) => {
    const words = [...parts.map(({ name }) => name), ...flags.map(({ long }) => long)].join(" ");
    const valued = flags.flatMap(({ long, short, takesValue }) => (takesValue ? [long, ...(short === undefined ? [] : [short])] : []));
    const contexts = OF_CONTEXTS.includes(path) ? " $(_quorate_contexts)" : "";
    return `    "${path}") words="${words}${contexts}" valued=" ${valued.join(" ")} " ;;`;
  });
  const paths = nodes.map(({ path }) => `"${path}"`).join("|");
  const values = Object.entries(VALUES).map(
    ([long, known]) => `      ${long === "--write-out" ? "-w|" : ""}${long}) words="${known.join(" ")}" ;;`,
  );
  return `# quorate: commands, flags and values
_quorate_contexts() {
  quorate context list -w simple 2>/dev/null | cut -c3- | cut -d" " -f1
}
_quorate() {
  local at="" word next words="" valued="" current="\${COMP_WORDS[COMP_CWORD]}" before="\${COMP_WORDS[COMP_CWORD-1]}"
  for word in "\${COMP_WORDS[@]:1:$((COMP_CWORD - 1))}"; do
    next="\${at:+$at }$word"
    case "$next" in ${paths}) at="$next" ;; esac
  done
  case "$at" in
${cases.join("\n")}
  esac
  # bash takes --flag=value for three words
  if [ "$current" = "=" ]; then current=""; elif [ "$before" = "=" ]; then before="\${COMP_WORDS[COMP_CWORD-2]}"; fi
  case "$valued" in *" $before "*)
    case "$before" in
${values.join("\n")}
      --context) words="$(_quorate_contexts)" ;;
      *) words="" ;;
    esac ;;
  esac
  COMPREPLY=($(compgen -W "$words" -- "$current"))
}
complete -o default -F _quorate quorate`;
}

function fish(nodes: readonly Node[]): string {
  const quoted = (text: string): string => `'${text.replace(/[\\']/g, "\\$&")}'`;
  const contexts = quoted("(__quorate_contexts)");
  const valuesOf = ({ long, takesValue }: Flag): string => {
    if (long === "--context") return ` -x -a ${contexts}`;
    return VALUES[long] === undefined ? (takesValue ? " -r" : "") : ` -x -a ${quoted(VALUES[long].join(" "))}`;
  };
  const lines = nodes.flatMap(({ path, parts, flags }) => {
    const begin = `complete -c quorate -n ${quoted(`__quorate_at ${path}`.trim())}`;
    return [
      ...parts.map(({ name, description }) => `${begin} -f -a ${name} -d ${quoted(description)}`),
      ...(OF_CONTEXTS.includes(path) ? [`${begin} -f -a ${contexts}`] : []),
      ...flags.map((flag) => {
        const short = flag.short === undefined ? "" : ` -s ${flag.short.slice(1)}`;
        return `${begin} -l ${flag.long.slice(2)}${short}${valuesOf(flag)} -d ${quoted(flag.description)}`;
      }),
    ];
  });
  return `# quorate: commands, flags and values
function __quorate_contexts
  quorate context list -w simple 2>/dev/null | string sub -s 3 | string replace -r ' .*' ''
end
function __quorate_at
  set -l path
  for word in (commandline -opc)[2..-1]
    contains -- "$path $word" ${nodes.map(({ path }) => quoted(` ${path}`)).join(" ")}; and set path "$path $word"
  end
  set -l wanted '' $argv
  test "$path" = "$wanted"
end
${lines.join("\n")}`;
}
