/** Adds the file in `ETCD_CONFIG_FILE` to the other settings. Members of 0.8 and earlier ran without it: see exemptions.ts. */
import { ConfigError } from "./config-error.ts";
import type { readConfigFile } from "./config-file.ts";
import { type FileSettings, type SettingInputs, resolveAll } from "./config.ts";
import { Exemptions, WHOLE_FILE } from "./exemptions.ts";
import {
  COMPACTION,
  directoryOf,
  liftedCertificates,
  onlyFile,
  refuseLeavingData,
  refuseMixedCompaction,
  resolveOne,
} from "./file-conflicts.ts";
import { isSameDirectory } from "./member-directory.ts";
import { SETTING_NAMES, type SettingName, metaOf } from "./settings.ts";

export const ETCD_FILE_VARIABLE = "ETCD_CONFIG_FILE";

/** A change of these would separate a member from its data or from the other members, delete its history, or open a second port. */
const KEPT: readonly SettingName[] = [
  "name",
  "data-dir",
  "listen-client-http-urls",
  ...COMPACTION,
  ...SETTING_NAMES.filter((name) => ["Cluster", "Peer TLS"].includes(metaOf(name).group)),
];

/** The exemptions of the member whose data the settings lead to. @param inputs without the file in `ETCD_CONFIG_FILE` */
export function exemptionsOf(inputs: SettingInputs): Exemptions {
  return new Exemptions(directoryOf(inputs));
}

/**
 * Applies the file, as far as the member can.
 * @param inputs without a file
 * @throws ConfigError for an unusable file, unless the member is exempt from it
 */
export function withEtcdFile(inputs: SettingInputs, path: string, readFile: typeof readConfigFile): SettingInputs {
  const exemptions = exemptionsOf(inputs);
  try {
    const file = { ...readFile(path, ETCD_FILE_VARIABLE, exemptions), overridesEtcdVariables: true };
    const withFile = { ...inputs, exemptions, file: withoutKept(file, inputs, exemptions) };
    refuseLeavingData(inputs, withFile);
    refuseMixedCompaction(withFile);
    const lifted = liftedCertificates(onlyFile(withFile), withFile);
    if (lifted !== undefined) throw new ConfigError(`${lifted}: remove one`);
    if (exemptions.allows(WHOLE_FILE)) resolveAll(withFile);
    return withFile;
  } catch (error) {
    if (!(error instanceof ConfigError) || !exemptions.allows(WHOLE_FILE)) throw error;
    return withoutEtcdFile(inputs, error.message);
  }
}

/** The settings with which 0.8 ran the member. @param problem why the file cannot be applied */
export function withoutEtcdFile(inputs: SettingInputs, problem: string): SettingInputs {
  const others = { ...inputs, file: undefined };
  const exemptions = exemptionsOf(others);
  exemptions.use(WHOLE_FILE, `nothing in ${ETCD_FILE_VARIABLE} applies, so access may be open where the file restricts it: ${problem}`);
  return { ...others, exemptions };
}

/** Removes the lines that would change one of `KEPT` for an exempt member, or a value from a variable, which may be stricter. */
function withoutKept(file: FileSettings, inputs: SettingInputs, exemptions: Exemptions): FileSettings {
  const values = { ...file.values };
  for (const name of SETTING_NAMES) {
    if (values[name] === undefined || !exemptions.allows(name)) continue;
    const without = resolveOne(inputs, name);
    const source = without?.sources.get(name);
    const isFromVariable = source?.startsWith("ETCD_") === true;
    if (!KEPT.includes(name) && !isFromVariable) continue;
    const [before, after] = [without?.settings[name], resolveOne({ ...inputs, file }, name)?.settings[name]];
    const isSamePlace = name === "data-dir" && isSameDirectory(String(before), String(after));
    if (isSamePlace || JSON.stringify(before) === JSON.stringify(after)) continue;
    const kept = before === undefined ? "no value" : `${String(before)} (${source ?? "the default"})`;
    exemptions.use(name, `${file.locations.get(name)} does not apply: the member keeps ${kept}`);
    delete values[name];
  }
  return { ...file, values };
}
