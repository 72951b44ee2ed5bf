/** What a member logs about its settings, at its start and when it reads them again. */
import type { MemberSettings } from "./config.ts";

export interface SettingsLine {
  readonly level: "info" | "warn";
  readonly message: string;
}

/** The lines, the most urgent first. */
export function settingsLog({ warnings, notes, sources }: MemberSettings): SettingsLine[] {
  const taken = [...sources.values()].filter((source) => /^ETCD_\w+$/.test(source));
  const aboutVariables = `settings are taken from ${taken.join(", ")}; flags and variables with QUORATE_ take precedence`;
  return [
    ...warnings.map((message) => ({ level: "warn", message }) as const),
    ...[...notes, ...(taken.length > 0 ? [aboutVariables] : [])].map((message) => ({ level: "info", message }) as const),
  ];
}
