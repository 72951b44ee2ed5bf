/** Checks the settings of scheduled backups, as far as that needs no library and no I/O. */
import { parseDuration } from "../../core/recipes/durations.ts";
import { ConfigError } from "../config/config-error.ts";
import { type SettingName, type Settings, defaultOf } from "../config/settings.ts";
import { parseBucketUrl } from "./bucket-url.ts";

/** The names of backups have whole seconds. */
const EVERY_MS_MIN = 1_000;
const OF_S3 = ["backup-s3-endpoint", "backup-s3-region"] as const;

/**
 * @param sourceOf the flag, variable or line that has provided a setting
 * @throws ConfigError
 */
export function checkBackups(settings: Settings, sourceOf: (name: SettingName) => string): void {
  const { "backup-to": place, "backup-every": every } = settings;
  const isSet = (name: SettingName): boolean =>
    settings[name] !== undefined && JSON.stringify(settings[name]).replaceAll('"', "") !== defaultOf(name);
  if (place === undefined) {
    const ignored = (["backup-every", "backups-kept", "backup-recipient", ...OF_S3] as const).find(isSet);
    if (ignored !== undefined) throw new ConfigError(`${sourceOf(ignored)} is set, but no backups are made without --backup-to`);
    return;
  }
  if (parseDuration(every)! < EVERY_MS_MIN) throw new ConfigError(`${sourceOf("backup-every")} is "${every}"; expected at least 1s`);
  const ignored = parseBucketUrl(place, sourceOf("backup-to")) === undefined ? OF_S3.find(isSet) : undefined;
  if (ignored !== undefined)
    throw new ConfigError(`${sourceOf(ignored)} is set, but ${sourceOf("backup-to")} is a directory; expected s3://BUCKET/PREFIX`);
}
