/** The namespaces in commands that judge a whole cluster: their alarms, quotas and hashes, or the reason why they were not checked. */
import type { ListedNamespace } from "../../../core/api/admin/namespace-admin.ts";
import { isQuorateError } from "../../../core/errors.ts";
import { humanBytes } from "../commands/cluster/snapshot-status.ts";
import type { Cluster, Header } from "../../connection/cluster.ts";
import { callEach, hasLeader } from "../../connection/each-endpoint.ts";
import { listNamespaces, namespaceEndpoint, namespaceIn } from "../../connection/namespaces.ts";
import type { Finding } from "./finding.ts";
import type { Views } from "./members.ts";
import { metricsAt } from "./metrics.ts";

/** As in the alert `QuorateNamespaceSpaceLow`. */
const USED_MAX = 0.8;
/** Number of namespaces that a line names. */
const NAMES_MAX = 10;

/** The namespaces that one member knows, or why it does not list them. */
export type Survey = { readonly namespaces: readonly ListedNamespace[] } | { readonly refusal: string };

/** Asks one member, which needs no leader. */
export async function surveyNamespaces(cluster: Cluster, endpoint: string): Promise<Survey> {
  try {
    return { namespaces: await listNamespaces(cluster, endpoint) };
  } catch (error) {
    if (!isQuorateError(error)) throw error;
    const isRefused = error.code === "permissionDenied" || error.code === "unauthenticated" || error.reason === "userEmpty";
    if (!isRefused) return { refusal: error.message };
    return (await hasNone(cluster, endpoint)) ? { namespaces: [] } : { refusal: "only an administrator may list them" };
  }
}

/** Most clusters have no namespaces, and their users need no warning. The metrics show that without credentials. */
async function hasNone(cluster: Cluster, endpoint: string): Promise<boolean> {
  const page = await metricsAt(cluster, endpoint);
  return page.includes("# TYPE quorate_namespace_keys ") && !/^quorate_namespace_keys\{/m.test(page);
}

const counted = (count: number): string => `${count} ${count === 1 ? "namespace" : "namespaces"}`;

function namesOf(names: readonly string[]): string {
  return names.length > NAMES_MAX ? `${names.slice(0, NAMES_MAX).join(", ")} and ${names.length - NAMES_MAX} more` : names.join(", ");
}

const unchecked = (why: string): Finding => ({ what: "namespaces", state: "warning", found: `not checked: ${why}` });

/** A finding for each alarm. @param reported names of namespaces whose alarms have been printed already */
export function namespaceAlarms(survey: Survey, reported: readonly string[] = []): Finding[] {
  return ("namespaces" in survey ? survey.namespaces : [])
    .filter(({ name }) => !reported.includes(name))
    .flatMap(({ name, alarms = [] }) =>
      [...new Set(alarms.map(({ alarm }) => alarm.toUpperCase()))].map((alarm): Finding => ({
        what: `alarm of namespace ${name}`,
        state: "warning",
        found: alarm,
      })),
    );
}

/** A finding for each namespace that is nearly full. If all is well, one that says so; none if there are no namespaces. */
export function namespaceQuotas(survey: Survey): Finding[] {
  if ("refusal" in survey) return [unchecked(survey.refusal)];
  const { namespaces } = survey;
  const unknown = namespaces.filter(({ quotaBytes }) => quotaBytes === undefined).map(({ name }) => name);
  if (unknown.length > 0)
    return [unchecked(`the server lists only their names (${namesOf(unknown)}). Check each with --endpoints URL/ns/NAME`)];
  const full = namespaces.flatMap(({ name, bytesInUse = 0, quotaBytes = Infinity }): Finding[] => {
    if (bytesInUse <= USED_MAX * quotaBytes) return [];
    const used = `uses ${Math.floor((100 * bytesInUse) / quotaBytes)}% of its quota of ${humanBytes(quotaBytes)}`;
    return [{ what: `namespace ${name}`, state: "warning", found: `${used}. Delete keys, or raise the quota with quorate namespace` }];
  });
  if (full.length > 0 || namespaces.length === 0 || namespaceAlarms(survey).length > 0) return full;
  return [{ what: "namespaces", state: "ok", found: `${counted(namespaces.length)}, none with an alarm or near its quota` }];
}

/** Reports endpoints whose namespace may be mistyped. One that does not exist responds like a healthy store at its first revision. */
export function missingNamespaces({ statuses, reports }: Views): Finding[] {
  const advice = "Compare the name in --endpoints with quorate namespace list";
  const nameAt = (endpoint: string): string | undefined => reports.get(endpoint)?.namespace ?? namespaceIn(endpoint);
  // One member is enough, because the others may lag behind it.
  const existing = [...reports].flatMap(([endpoint, { namespaceExists }]) => (namespaceExists === true ? [nameAt(endpoint)] : []));
  const findings = new Map<string, Finding>();
  for (const one of statuses) {
    const name = nameAt(one.endpoint);
    if (name === undefined || existing.includes(name) || !("reply" in one)) continue;
    const what = `namespace ${name}`;
    const isKnownMissing = reports.get(one.endpoint)?.namespaceExists === false && hasLeader(one.reply);
    const mayBeMissing = one.reply.header?.revision === "1" && !findings.has(name);
    if (isKnownMissing) findings.set(name, { what, state: "bad", found: `does not exist. ${advice}` });
    else if (mayBeMissing) findings.set(name, { what, state: "warning", found: `does not exist, or has never had a key. ${advice}` });
  }
  return [...findings.values()];
}

/** The reply to `maintenance/hashkv`. */
export interface HashReply {
  readonly header?: Header;
  readonly hash?: number;
  readonly compact_revision?: string;
}

/** Compares the hashes of each namespace between the endpoints. None if there are no namespaces. */
export async function namespaceHashes(cluster: Cluster, endpoints: readonly string[], survey: Survey): Promise<Finding[]> {
  if ("refusal" in survey) return [unchecked(survey.refusal)];
  if (survey.namespaces.length === 0) return [];
  if (endpoints.length < 2)
    return [unchecked("this is the hash of the default store. With several endpoints or --cluster, they are compared")];
  const findings: Finding[] = [];
  // One after the other, because hashing takes the members' CPU.
  for (const { name } of survey.namespaces) findings.push(...(await compareHashes(cluster, endpoints, name)));
  const equal = survey.namespaces.length - findings.length;
  return equal === 0 ? findings : [...findings, { what: "namespaces", state: "ok", found: `the hashes of ${counted(equal)} are equal` }];
}

/** @returns one finding, unless the hashes are equal */
async function compareHashes(cluster: Cluster, members: readonly string[], name: string): Promise<Finding[]> {
  const endpoints = members.map((endpoint) => namespaceEndpoint(cluster.settings, endpoint, name));
  const finding = (state: Finding["state"], found: string): Finding[] => [{ what: `namespace ${name}`, state, found }];
  const hashesAt = (revision: number) => callEach<HashReply>(cluster, endpoints, "maintenance/hashkv", { revision });
  let results = await hashesAt(0);
  const revisions = results.flatMap((one) => ("reply" in one ? [Number(one.reply.header?.revision ?? 0)] : []));
  // A hash covers the revision at which it began, and the header has the one at which it ended. So the revision must be named.
  if (revisions.length === endpoints.length) results = await hashesAt(Math.min(...revisions));
  const failed = results.find((one) => "error" in one);
  if (failed !== undefined) return finding("warning", `not checked: ${failed.endpoint}: ${failed.error}`);
  const replies = results.flatMap((one) => ("reply" in one ? [one.reply] : []));
  if (new Set(replies.map((one) => one.compact_revision)).size > 1)
    return finding("warning", "not checked: it is being compacted. Try again");
  if (new Set(replies.map(({ hash }) => hash)).size === 1) return [];
  const each = replies.map(({ hash = 0 }, at) => `${members[at]} has ${hash}`).join(", ");
  return finding("bad", `the hashes differ at revision ${Math.min(...revisions)}: ${each}`);
}
