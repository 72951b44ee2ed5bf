/** Flags shared by the commands that hold a lock, leadership or a registration. */
import { type Duration, parseDuration } from "../../../../core/recipes/durations.ts";
import { secondsOf } from "../../client-command.ts";
import { CommandError, EXIT } from "../../../exit-codes.ts";

/** Parses `--ttl`, which is in seconds as in etcdctl unless it has a unit. @throws CommandError */
export function holdSeconds(ttl: string): Duration {
  const seconds = secondsOf(ttl, "--ttl");
  if (seconds < 2 || seconds > 3_600) throw new CommandError(`--ttl must be from 2 to 3600 seconds; it is ${ttl}`, EXIT.usage);
  return `${seconds}s`;
}

/** Parses `--wait`. Undefined means no limit. @throws CommandError */
export function waitDuration(wait: string | undefined): Duration | undefined {
  if (wait === undefined || parseDuration(wait) !== undefined) return wait;
  throw new CommandError(`--wait is ${JSON.stringify(wait)}; expected a duration such as 0s, 30s or 5m`, EXIT.usage);
}
