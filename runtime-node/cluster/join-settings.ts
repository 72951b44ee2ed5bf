/** Keeps a member from joining with settings that would stop work which the cluster does. */
import type { IncidentReport } from "../../core/health/incident-report.ts";
import { QuorateError } from "../../core/errors.ts";
import { describeTooOld, isTooOld } from "../../core/replica/cluster/oldest-peer.ts";
import { ESSENTIAL_SETTINGS, type SharedSettings } from "../../core/replica/cluster/shared-settings.ts";
import type { Cluster } from "../connection/cluster.ts";
import type { Settings } from "../config/settings.ts";
import { sharedSettingsOf } from "../config/shared-settings.ts";
import type { Logger } from "../observability/logger.ts";

/**
 * Compares the settings with those of the members that respond. Call it before the membership is changed.
 * @throws QuorateError joinRefused, and those of the request
 */
export async function checkJoinSettings(cluster: Cluster, settings: Settings, logger: Logger): Promise<void> {
  const { members } = await cluster.v1<IncidentReport>("GET", "/v1/incident?brief");
  const old = members.find(({ version }) => isTooOld(version ?? ""));
  if (old !== undefined) throw errJoinRefused(describeTooOld(old.name));
  const others = members.map((member) => member.settings).filter((one) => one !== undefined);
  if (others.length === 0) return logger.warn("this member's settings were not compared with the cluster's, which does not report them");
  const lacking = lackingSettings(sharedSettingsOf(settings), others);
  if (lacking.length === 0) return;
  const advice = "Start it with the settings of the other members. To change a setting, change it on one of them first";
  throw errJoinRefused(`requests or jobs would fail on this member: ${lacking.join("; ")}. ${advice}`);
}

const errJoinRefused = (message: string): QuorateError => new QuorateError("failedPrecondition", "joinRefused", message);

/**
 * Describes each setting with which a member could do less than every other. One match is enough, because of rolling changes.
 * @param others at least one
 */
export function lackingSettings(own: SharedSettings, others: readonly SharedSettings[]): string[] {
  return ESSENTIAL_SETTINGS.filter((name) => !others.some((other) => covers(name, own[name] ?? "", other[name] ?? ""))).map(
    (name) => `--${name} is ${own[name] || "not set"} here, but ${others[0]![name]} in the cluster`,
  );
}

function covers(name: string, own: string, other: string): boolean {
  if (other === "") return true;
  // Another value may well work.
  if (name === "backup-to" || name === "trusted-issuers") return own !== "";
  const entries = own.split(",");
  // In a list of hosts, * does not include every address.
  return (name === "namespaces" && entries.includes("*")) || other.split(",").every((entry) => entries.includes(entry));
}
