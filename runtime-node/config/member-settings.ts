/** Finds the settings of the member on this machine. Every command that acts on a member's files uses it, so that all agree with `serve`. */
import { type Command, Option } from "commander";
import type { readConfigFile } from "./config-file.ts";
import { type SettingInputs, readVariable } from "./config.ts";
import { ETCD_ONLY_FLAGS } from "./etcd-flags.ts";
import { checkEtcdFile, checkOwnFile } from "./file-conflicts.ts";
import { withoutQuotes } from "./quotes.ts";
import { SETTING_NAMES } from "./settings.ts";
import { checkUnknownVariables } from "./unknown-variables.ts";

const ETCD_FILE_VARIABLE = "ETCD_CONFIG_FILE";

/** The path of the settings file, from `--config-file` or one of its variables. */
export function configFileOf(command: Command, environment: SettingInputs["environment"] = process.env): string | undefined {
  return ownFileOf(command, environment) ?? readVariable(environment, ETCD_FILE_VARIABLE)?.value.trim();
}

function ownFileOf(command: Command, environment: SettingInputs["environment"]): string | undefined {
  const flag = command.getOptionValue("configFile") as string | undefined;
  const path = flag ?? withoutQuotes(environment["QUORATE_CONFIG_FILE"] ?? "");
  return path === "" ? undefined : path;
}

/**
 * The command's flags that are settings, the variables and the settings file.
 * @param readFile `readConfigFile`, which a caller need not load if there is no file
 * @throws ConfigError for an unknown variable or an invalid file
 */
export function inputsOf(
  command: Command,
  readFile: typeof readConfigFile | undefined,
  environment: SettingInputs["environment"] = process.env,
): SettingInputs {
  const warnings = checkUnknownVariables(environment);
  const flags: Record<string, unknown> = {};
  for (const name of [...SETTING_NAMES, ...ETCD_ONLY_FLAGS]) {
    const attribute = new Option(`--${name}`).attributeName();
    if (command.getOptionValueSource(attribute) === "cli") flags[name] = command.getOptionValue(attribute);
  }
  const own = ownFileOf(command, environment);
  const ofEtcd = readVariable(environment, ETCD_FILE_VARIABLE)?.value.trim();
  if (own === undefined && ofEtcd !== undefined) {
    const inputs = { flags, environment, warnings, file: { ...readFile!(ofEtcd, ETCD_FILE_VARIABLE), overridesEtcdVariables: true } };
    checkEtcdFile(inputs);
    return inputs;
  }

  const file = own === undefined ? undefined : readFile!(own);
  const overridden =
    ofEtcd === undefined || ofEtcd === own ? [] : [`${own} is read instead of ${ofEtcd}, the file in ${ETCD_FILE_VARIABLE}`];
  return { flags, environment, warnings, file: file && { ...file, warnings: [...overridden, ...(file.warnings ?? [])] } };
}

/** Like `inputsOf`, for the start of a member. Other commands may use an empty directory beside its data, for example to restore. */
export function startInputsOf(...args: Parameters<typeof inputsOf>): SettingInputs {
  const inputs = inputsOf(...args);
  const hasOwnFile = inputs.file !== undefined && inputs.file.overridesEtcdVariables !== true;
  if (hasOwnFile) checkOwnFile(inputs);
  return inputs;
}
