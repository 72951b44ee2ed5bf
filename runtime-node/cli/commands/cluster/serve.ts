/** `quorate serve`: parses the settings of a member from flags, and runs it. */
import { Command, Option } from "commander";
import { type MemberSettings, resolveAll } from "../../../config/config.ts";
import { ETCD_ONLY_FLAGS, isSwitch, presentName } from "../../../config/etcd-flags.ts";
import { configFileOf, startInputsOf } from "../../../config/member-settings.ts";
import { settingsLog } from "../../../config/settings-log.ts";
import { SETTING_NAMES, type SettingName, type Settings, defaultOf, isBoolean, metaOf, variableOf } from "../../../config/settings.ts";

export const SERVE_EXAMPLES = `
Examples:
  quorate serve
      run one member on 127.0.0.1:2379, with its data in ./quorate.data
  ETCD_ROOT_PASSWORD=secret quorate serve --listen-client-urls http://0.0.0.0:2379 --data-dir /var/lib/quorate
  QUORATE_LOG_LEVEL=debug quorate serve --auto-compaction-retention=1h
  quorate serve --config-file /etc/quorate.yaml
`;

/** Creates the command. Each start and each SIGHUP reads the settings file again. */
export function command(): Command {
  const command = new Command("serve").description("run a member (the server)").exitOverride().allowExcessArguments(false);
  command.configureHelp({ optionDescription: (option) => option.description });
  command.option(
    "--config-file <FILE>",
    "Settings file in YAML or JSON. Flags and variables take precedence over it. (QUORATE_CONFIG_FILE, ETCD_CONFIG_FILE)",
  );
  command.option("--print-config", "Print all settings in the format of the settings file, and exit.");
  for (const name of SETTING_NAMES) command.addOption(optionOf(name));
  for (const name of ETCD_ONLY_FLAGS) command.addOption(etcdOptionOf(name));
  command.addHelpText("after", SERVE_EXAMPLES);
  command.action(async () => {
    const readFile = configFileOf(command) === undefined ? undefined : (await import("../../../config/config-file.ts")).readConfigFile;
    const read = (): MemberSettings => resolveAll(startInputsOf(command, readFile));
    const resolved = read();
    if (command.getOptionValue("printConfig") === true) {
      for (const { message } of settingsLog(resolved)) console.error(`quorate: ${message}`);
      return printConfig(resolved.settings);
    }
    const { serve } = await import("../../../serve.ts");
    await serve(resolved, read);
  });
  return command;
}

/** Prints the effective settings as a settings file. */
async function printConfig(settings: Settings): Promise<void> {
  const { stringify } = await import("yaml");
  process.stdout.write(stringify(settings));
}

/** Accepts flags with a single dash, as Go does, and under the names that they had in earlier releases of etcd. */
export function serveArguments(given: readonly string[]): string[] {
  const names = new Set<string>([...SETTING_NAMES, ...ETCD_ONLY_FLAGS, "config-file"]);
  return given.map((arg) => {
    const [, name = "", value = ""] = /^--?([a-z][a-z0-9-]*)(=[^]*)?$/.exec(arg) ?? [];
    return names.has(presentName(name)) ? `--${presentName(name)}${value}` : arg;
  });
}

/** A flag of etcd that is not applied. The settings decide whether its value is refused. */
function etcdOptionOf(name: string): Option {
  const option = isSwitch(name) ? new Option(`--${name} [BOOL]`).preset("true") : new Option(`--${name} <VALUE>`);
  return option.hideHelp();
}

function optionOf(name: SettingName): Option {
  const { placeholder, description, group } = metaOf(name);
  const option = new Option(isBoolean(name) ? `--${name} [${placeholder}]` : `--${name} <${placeholder}>`, helpOf(name, description));
  option.helpGroup(`${group}:`);
  if (isBoolean(name)) option.preset("true");
  // The program age takes its recipients this way, and nobody would notice a dropped key before it is needed.
  if (name === "backup-recipient") option.argParser((key: string, earlier?: string) => (earlier === undefined ? key : `${earlier},${key}`));
  return option;
}

function helpOf(name: SettingName, description: string): string {
  const value = defaultOf(name);
  return `${description}${value === undefined ? "" : ` Default: ${value}.`} (${variableOf(name)})`;
}
