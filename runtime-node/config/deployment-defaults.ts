/** Rules for `QUORATE_DEFAULT_…`, with which an image or a unit replaces a built-in default without overriding the operator's settings. */
import { resolve } from "node:path";
import { ConfigError } from "./config-error.ts";
import { isSameDirectory, memberDataIn } from "./member-directory.ts";
import { type SettingName, variableOf } from "./settings.ts";

/** The default of `--data-dir` is `QUORATE_DEFAULT_DATA_DIR`. */
export function defaultVariableOf(name: SettingName): string {
  return variableOf(name).replace("QUORATE_", "QUORATE_DEFAULT_");
}

/**
 * Whether a member's data is in the default directory instead of the configured one. The image and the unit of releases before 0.8 overrode
 * the settings file and `ETCD_DATA_DIR`.
 * @param source the line or variable that has `configured`
 * @throws ConfigError if both have data, because either may be outdated, or if the default directory cannot be read
 */
export function isDataInDefault(byDefault: string, configured: string, source: string): boolean {
  const inDefault = memberDataIn(byDefault);
  const isSame = resolve(byDefault) === resolve(configured) || isSameDirectory(byDefault, configured);
  if (inDefault === "absent" || isSame) return false;
  if (inDefault === "unreadable") {
    throw new ConfigError(
      `${source} is ${configured}, but the default directory ${byDefault} cannot be read and may have the member's data: ` +
        `give this user access to it, or choose one with ${variableOf("data-dir")}`,
    );
  }
  if (memberDataIn(configured) !== "present") return true;
  throw new ConfigError(
    `${source} is ${configured}, but the default directory ${byDefault} has a member's data too: ` +
      `move the outdated data away, or choose one with ${variableOf("data-dir")}`,
  );
}
