/** Describes the settings that members compare. The texts go to other members, so a release that changes them reports false differences. */
import { createHash } from "node:crypto";
import { parseDuration } from "../../core/recipes/durations.ts";
import { SHARED_SETTINGS, type SharedSettings } from "../../core/replica/cluster/shared-settings.ts";
import { type SettingName, type Settings, isDuration } from "./settings.ts";
import { signingOf } from "./signed-tokens.ts";

/**
 * The order of lists, the units of durations and local paths make no difference. Keys are hashed.
 * @throws ConfigError for an unusable `--auth-token`
 */
export function sharedSettingsOf(settings: Settings): SharedSettings {
  return Object.fromEntries(SHARED_SETTINGS.map((name) => [name, normalizeSetting(name, settings[name])]));
}

function normalizeSetting(name: SettingName, value: unknown): string {
  if (value === undefined) return "";
  if (name === "trusted-issuers") return `issuers with the hash ${hashOf(JSON.stringify(value))}`;
  if (Array.isArray(value)) return [...new Set<string>(value)].toSorted().join();
  const text = String(value);
  if (name === "auth-token") return signingText(text);
  if (name === "backup-to") return text.startsWith("s3://") ? text.replace(/\/+$/, "") : "a directory";
  return isDuration(name) ? `${parseDuration(text)}ms` : text;
}

/** A member with only the public key agrees with those that have the private key. */
function signingText(setting: string): string {
  const signing = signingOf(setting);
  if (signing === undefined) return "";
  const { algorithm, verifyingKey: key } = signing;
  return `jwt with ${algorithm} and the key hash ${hashOf(key instanceof Uint8Array ? key : key.export({ type: "spki", format: "der" }))}`;
}

const hashOf = (data: string | Uint8Array): string => createHash("sha256").update(data).digest("hex").slice(0, 8);
