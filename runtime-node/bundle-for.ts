/** Chooses between the two bundles of the packaged command: see scripts/pack-command.ts. */

/** Scripts call these in loops, and each takes less time than loading it from the bundle of all commands. */
export const SHORT_COMMANDS: readonly string[] = ["get", "put", "del"];

/** Returns `short` only if the arguments certainly name a short command. After another flag, a word could be its value or the command. */
export function bundleFor(args: readonly string[]): "short" | "all" {
  let at = 0;
  while (args[at] === "--endpoints" || /^--[a-z-]+=/.test(args[at] ?? "")) at += args[at] === "--endpoints" ? 2 : 1;
  return SHORT_COMMANDS.includes(args[at] ?? "") ? "short" : "all";
}
