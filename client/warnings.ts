/** Reports likely mistakes in the log. */
import { log } from "./log.ts";

/** Shared by all clients, because edge functions create one for each request. */
const warnedFields = new Set<string>();

/** Prints the first warning about each `field`, which by default is the warning's first word. */
export function warnOnce(warning: string | undefined, field: string | undefined = warning?.split(" ")[0]): void {
  if (!field || warnedFields.has(field)) return;
  warnedFields.add(field);
  log("warn", `${warning}`);
}
