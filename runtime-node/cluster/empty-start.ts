/**
 * Warns when a member starts empty although its operator may expect data. It cannot refuse, because a first start looks the same. A failed
 * restore leaves no marker either: scripts that restore whenever a volume is empty would not try again.
 */
import { readdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { type SettingInputs, readVariable } from "../config/config.ts";
import { defaultVariableOf } from "../config/deployment-defaults.ts";
import { hasIdentity, memberDataIn } from "../config/member-directory.ts";
import type { Settings } from "../config/settings.ts";

interface LogLine {
  readonly level: "info" | "warn";
  readonly message: string;
}

/** What to log once the member has started. Must run before the member opens its directory. */
export function emptyStartLines(settings: Settings, environment: SettingInputs["environment"]): LogLine[] {
  const directory = resolve(settings["data-dir"]);
  if (memberDataIn(directory) !== "absent") return [];
  const byDefault = readVariable(environment, defaultVariableOf("data-dir"))?.value;
  const inDefault = byDefault === undefined ? "absent" : memberDataIn(byDefault);
  const others = new Set(membersInside(directory));
  if (inDefault === "present") others.add(resolve(byDefault!));

  const start = `${directory} has no data, so the member starts empty`;
  const remedy = "To use that data, stop the member and set --data-dir or QUORATE_DATA_DIR to that directory";
  const warnings = [...others].map((other) => `${start}, but ${other} has a member's data. ${remedy}`);
  if (inDefault === "unreadable") warnings.push(`${start}, but the default directory ${byDefault} cannot be read and may have data`);
  if (warnings.length > 0) return warnings.map((message) => ({ level: "warn", message }));

  const isDeployed = byDefault !== undefined || settings["backup-to"] !== undefined;
  const advice = "This is normal for a new member. If you meant to restore a backup, stop it, move its files away and restore again";
  return [{ level: isDeployed ? "warn" : "info", message: `${start}. ${advice}` }];
}

function membersInside(directory: string): string[] {
  try {
    const paths = readdirSync(directory).map((name) => join(directory, name));
    return paths.filter(hasIdentity);
  } catch {
    return []; // the storage creates a missing directory, and reports an unusable one
  }
}
