/** Reports options that a call does not use. They are not refused, because programs that pass them must keep working. */
import type { Host } from "./client-port.ts";

/**
 * Warns once about each option that is not known. Call it where the user's own object arrives.
 * @param call the name under which the user knows it, such as `barrier.wait`
 */
export function warnUnknown<Options extends object>(
  host: Pick<Host, "warn">,
  call: string,
  options: Options | undefined,
  known: readonly NoInfer<keyof Options>[],
): void {
  // An instance of a class, such as a hold, may be passed for its `signal`.
  if (host.warn === undefined || options?.constructor !== Object) return;
  for (const [name, value] of Object.entries(options)) {
    const isIgnored = value !== undefined && !known.includes(name as keyof Options);
    if (isIgnored) host.warn(`${call} ignores the option ${JSON.stringify(name)}`, `${call} ${name}`);
  }
}
