/**
 * Finds the `--` between the arguments of a command and the program that it runs. commander drops it, which would make the two ambiguous.
 */

export interface SplitArguments {
  readonly before: readonly string[];
  /** Undefined without a `--`. */
  readonly behind: readonly string[] | undefined;
}

/** @param given the command line of the process @param args the arguments that commander parsed from it */
export function splitArguments(given: readonly string[], args: readonly string[]): SplitArguments {
  const at = given.indexOf("--");
  if (at < 0) return { before: args, behind: undefined };
  const behind = given.slice(at + 1);
  return { before: args.slice(0, args.length - behind.length), behind };
}
