/** Finds the settings of the member on this machine. Every command that acts on a member's files uses it, so that all agree with `serve`. */
import { type Command, Option } from "commander";
import type { FileSettings, SettingInputs } from "./config.ts";
import { withoutQuotes } from "./quotes.ts";
import { SETTING_NAMES } from "./settings.ts";

/** The path of the settings file, from `--config-file` or its variable. */
export function configFileOf(command: Command): string | undefined {
  const flag = command.getOptionValue("configFile") as string | undefined;
  const path = flag ?? withoutQuotes(process.env["QUORATE_CONFIG_FILE"] ?? "");
  return path === "" ? undefined : path;
}

/**
 * The command's flags that are settings, the variables and the settings file.
 * @param readFile `readConfigFile`, which a caller need not load if there is no file
 * @throws ConfigError for an invalid file
 */
export function inputsOf(command: Command, readFile: ((path: string) => FileSettings) | undefined): SettingInputs {
  const flags: Record<string, unknown> = {};
  for (const name of SETTING_NAMES) {
    const attribute = new Option(`--${name}`).attributeName();
    if (command.getOptionValueSource(attribute) === "cli") flags[name] = command.getOptionValue(attribute);
  }
  const path = configFileOf(command);
  return { flags, environment: process.env, file: path === undefined ? undefined : readFile!(path) };
}
