/** The flags for the health check of `quorate service register`. */
import type { Command } from "commander";
import { isReason } from "../../../../core/errors.ts";
import { type ServiceCheck, checkSettingsOf } from "../../../../core/recipes/registry/service-check.ts";
import { durationOf, wholeOf } from "../../client-command.ts";
import { CommandError, EXIT } from "../../../exit-codes.ts";

/** The values of the flags. */
export interface CheckFlags {
  readonly check?: string;
  readonly checkInterval?: string;
  readonly checkTimeout?: string;
  readonly checkFailAfter?: string;
}

const FLAG_OF_FIELD: Readonly<Record<string, string>> = {
  "check.url": "--check",
  "check.interval": "--check-interval",
  "check.timeout": "--check-timeout",
  "check.failAfter": "--check-fail-after",
};

/** Adds the flags to a command. */
export function withCheckFlags(command: Command): Command {
  return command
    .option("--check <URL>", "health check that the store runs: http://…, https://… or tcp://HOST:PORT")
    .option("--check-interval <DURATION>", "time between two checks (default: 10s)")
    .option("--check-timeout <DURATION>", "time limit of a check (default: 2s)")
    .option("--check-fail-after <N>", "failures in a row after which the instance is critical (default: 3)");
}

/** @returns undefined without `--check` @throws CommandError */
export function checkOf({ check: url, checkInterval, checkTimeout, checkFailAfter }: CheckFlags): ServiceCheck | undefined {
  const settings = {
    ...(checkInterval !== undefined && { interval: `${durationOf(checkInterval, "--check-interval")}ms` as const }),
    ...(checkTimeout !== undefined && { timeout: `${durationOf(checkTimeout, "--check-timeout")}ms` as const }),
    ...(checkFailAfter !== undefined && { failAfter: wholeOf(checkFailAfter, "--check-fail-after") }),
  };
  if (url === undefined && Object.keys(settings).length === 0) return undefined;
  if (url === undefined) throw new CommandError("the settings of a health check need --check URL", EXIT.usage);
  try {
    checkSettingsOf({ url, ...settings });
  } catch (error) {
    if (!isReason(error, "badField")) throw error;
    const message = error.message.replaceAll(/check\.\w+/g, (field) => FLAG_OF_FIELD[field] ?? field);
    throw new CommandError(message, EXIT.usage);
  }
  return { url, ...settings };
}
