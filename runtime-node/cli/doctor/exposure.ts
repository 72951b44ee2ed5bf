/** Checks that a store which other machines can reach, and so is probably no experiment, has authentication and backups. */
import type { SeenMember } from "../../../core/health/incident-report.ts";
import type { Finding } from "./finding.ts";

const SET_PASSWORD = "Restart it with ETCD_ROOT_PASSWORD set to a password for the user root";

/** @param members as in the report for an administrator */
export function judgeExposure(members: readonly Pick<SeenMember, "name" | "exposure" | "settings">[]): Finding[] {
  const findings = members.flatMap(({ name, exposure }): Finding[] => {
    if (exposure !== "open" && exposure !== "refused") return [];
    const effect = exposure === "open" ? `everyone who reaches ${name} can read and change everything` : `${name} refuses other machines`;
    return [{ what: "authentication", state: "warning", found: `off, so ${effect}. ${SET_PASSWORD}` }];
  });
  const isReachable = members.some(({ exposure }) => exposure !== undefined);
  const hasBackups = members.some(({ settings }) => Boolean(settings?.["backup-to"]));
  if (isReachable && !hasBackups) findings.push({ what: "backups", state: "warning", found: "none are scheduled. Set --backup-to" });
  return findings;
}
