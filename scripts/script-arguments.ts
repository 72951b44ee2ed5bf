/** The command line of the scripts behind `npm run …`. The comment at the top of a script is its help. */
import { readFileSync } from "node:fs";
import { type ParseArgsConfig, parseArgs } from "node:util";

/** Parses the command line. Prints the help and exits after `--help` or a usage error. @param script its `import.meta.filename` */
export function scriptArguments<T extends ParseArgsConfig>(script: string, config: T): ReturnType<typeof parseArgs<T>> {
  const [, comment = ""] = /^\/\*\*(.*?)\*\//s.exec(readFileSync(script, "utf8")) ?? [];
  const help = comment.replaceAll(/^ \* ?/gm, "").trim();
  if (process.argv.slice(2).some((word) => word === "--help" || word === "-h")) {
    console.log(help);
    process.exit(0);
  }
  try {
    return parseArgs(config);
  } catch (error) {
    const [mistake] = (error as Error).message.split(". ");
    console.error(`${mistake}\n\n${help}`);
    process.exit(2);
  }
}
