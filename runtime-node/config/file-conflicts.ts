/**
 * etcd ignores flags and variables if it has a settings file, so a unit may contain some that never had an effect. Here they do apply. These
 * checks refuse the combinations that would open access, leave data behind or delete history.
 */
import { resolve } from "node:path";
import { parseClientUrl } from "./client-url.ts";
import { ConfigError } from "./config-error.ts";
import { type ResolvedSettings, type SettingInputs, resolveSettings } from "./config.ts";
import { memberDataIn } from "./member-directory.ts";
import type { SettingName } from "./settings.ts";

/** The unit of the retention depends on the mode. */
const COMPACTION = ["auto-compaction-mode", "auto-compaction-retention"] as const;

/** @returns undefined for an invalid value, which the command reports if it needs the setting */
function resolveOne<Name extends SettingName>(inputs: SettingInputs, name: Name): ResolvedSettings<Name> | undefined {
  try {
    return resolveSettings(inputs, [name]);
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return undefined;
  }
}

const directoryOf = (inputs: SettingInputs): string | undefined => resolveOne(inputs, "data-dir")?.settings["data-dir"];

const sourceOf = (inputs: SettingInputs, name: SettingName): string | undefined => resolveOne(inputs, name)?.sources.get(name);

/** The settings as etcd would read them. */
const onlyFile = ({ file }: SettingInputs): SettingInputs => ({ flags: {}, environment: {}, file });

/** @throws ConfigError if `actual` would start an empty member, although `expected` leads to data */
function refuseLeavingData(expected: SettingInputs, actual: SettingInputs): void {
  const [before, after] = [directoryOf(expected), directoryOf(actual)];
  if (before === undefined || after === undefined) return;
  if (memberDataIn(before) !== "present" || memberDataIn(after) !== "absent") return;
  const source = sourceOf(actual, "data-dir");
  throw new ConfigError(`${source} is ${after}, but there is data in ${resolve(before)}: move it, or choose one with --data-dir`);
}

/** The settings that require a certificate from those who connect to each kind of address. */
const CERTIFICATE_RULES = [
  ["listen-client-urls", ["client-cert-auth", "trusted-ca-file"]],
  ["listen-peer-urls", ["peer-client-cert-auth", "peer-trusted-ca-file"]],
] as const;

/** @throws ConfigError if `actual` admits callers without a certificate, although `expected` does not */
function refuseLiftedCertificates(expected: SettingInputs, actual: SettingInputs): void {
  for (const [address, rules] of CERTIFICATE_RULES) {
    const addresses = address === "listen-client-urls" ? ([address, "listen-client-http-urls"] as const) : [address];
    const requiresCertificates = (inputs: SettingInputs): boolean => {
      const urls = addresses.flatMap((name) => resolveOne(inputs, name)?.settings[name] ?? []);
      const hasOnlyTls = urls.length > 0 && urls.every((url) => parseClientUrl(url).secure);
      return hasOnlyTls && rules.some((rule) => Boolean(resolveOne(inputs, rule)?.settings[rule]));
    };
    if (!requiresCertificates(expected) || requiresCertificates(actual)) continue;
    const changed = [...addresses, ...rules].filter((name) => sourceOf(actual, name) !== sourceOf(expected, name));
    const sources = changed.map((name) => sourceOf(actual, name)).join(", ");
    throw new ConfigError(`the settings file requires certificates, but ${sources} would lift that: remove one`);
  }
}

/** @throws ConfigError if the file and the other settings combine into a compaction that neither asks for, such as 8 revisions for 8 hours */
function refuseMixedCompaction(inputs: SettingInputs): void {
  const compactionOf = (some: SettingInputs): string => COMPACTION.map((name) => resolveOne(some, name)?.settings[name]).join();
  const unmixed = [onlyFile(inputs), { ...inputs, file: undefined }].map(compactionOf);
  const [mode, retention] = COMPACTION.map((name) => sourceOf(inputs, name));
  if (mode === undefined || retention === undefined || unmixed.includes(compactionOf(inputs))) return;
  throw new ConfigError(`${mode} would change the unit of ${retention}: set both in one place`);
}

/**
 * Checks the variables of etcd beside the file in `--config-file`. Flags and our own variables are deliberate, so they override it.
 * @throws ConfigError for a conflict
 */
export function checkOwnFile(inputs: SettingInputs): void {
  const ownVariables = Object.entries(inputs.environment).filter(([name]) => !name.startsWith("ETCD_"));
  const expected = { ...inputs, environment: Object.fromEntries(ownVariables) };
  if (inputs.file?.values["data-dir"] !== undefined) refuseLeavingData(expected, inputs);
  refuseLiftedCertificates(expected, inputs);
}

/** Checks all other settings beside the file in `ETCD_CONFIG_FILE`. @throws ConfigError for a conflict */
export function checkEtcdFile(inputs: SettingInputs): void {
  refuseLeavingData({ ...inputs, file: undefined }, inputs);
  refuseMixedCompaction(inputs);
  refuseLiftedCertificates(onlyFile(inputs), inputs);
}
