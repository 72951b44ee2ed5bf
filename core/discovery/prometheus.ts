/**
 * Targets for Prometheus HTTP service discovery (`http_sd_configs`). Labels that begin with `__meta_` are dropped after relabelling, so
 * each user chooses which of them to keep. Source: prometheus.io/docs/prometheus/latest/http_sd
 */
import { isRawNumber } from "../exact-json.ts";
import { addFieldsInSteps, hasCachedJson, stringify } from "../json/dense-values.ts";
import { unparsed, withScalars } from "../json/shallow-json.ts";
import type { PeerInfo } from "../replica/member.ts";
import { labelEntries } from "../recipes/registry/instance-labels.ts";
import type { Instance } from "../recipes/registry/services.ts";
import type { Steps } from "../flow/steps.ts";
import { type Catalogue, authorityOf, callable } from "./instances.ts";

/** Targets that have the same labels. */
export interface TargetGroup {
  readonly targets: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
}

const META = "__meta_quorate_";

/** All instances, including unhealthy ones, whose metrics help to diagnose them. */
export function* serviceTargets(services: Catalogue): Steps<TargetGroup[]> {
  const groups: TargetGroup[] = [];
  for (const [name, instances] of services) {
    for (const stored of instances) {
      const one = callable(stored);
      if (one !== undefined) groups.push({ targets: [authorityOf(one)], labels: yield* labelsOf(name, one) });
      yield;
    }
  }
  return groups;
}

function* labelsOf(service: string, instance: Instance): Steps<Record<string, string>> {
  const { id, scheme, status, tags, meta } = instance;
  const labels: Record<string, string> = { [`${META}service`]: service, [`${META}instance`]: id, [`${META}status`]: status };
  if (scheme === "http" || scheme === "https") labels["__scheme__"] = scheme;
  for (const [label, text] of labelEntries(instance)) labels[META + label] = text;
  // With a comma on both sides of each tag, a regular expression finds a whole one: .*,canary,.*
  if (tags.length > 0) labels[`${META}tags`] = `,${tags.join(",")},`;
  yield* addFieldsInSteps(labels, yield* withScalars(meta), metaLabel); // an instance may have any number of these
  // The labels of all instances are in memory together.
  return hasCachedJson(meta) ? (unparsed(stringify(labels)) as Record<string, string>) : labels;
}

/** @returns the name and value of the label for a field of `meta`; undefined if the field is not a scalar */
function metaLabel(key: string, value: unknown): readonly [string, string] | undefined {
  const scalar = isRawNumber(value) ? value.rawJSON : value;
  const isScalar = typeof scalar === "string" || typeof scalar === "number" || typeof scalar === "boolean";
  return isScalar ? [`${META}meta_${key.replace(/\W/g, "_")}`, String(scalar)] : undefined;
}

/** The members of the cluster, which serve metrics at `/metrics`. */
export function memberTargets(members: readonly PeerInfo[]): TargetGroup[] {
  return members.flatMap(({ id, name, clientUrls: [url], learner }) => {
    if (url === undefined) return []; // it has not been started yet
    const { protocol, host, port } = new URL(url);
    const target = port === "" ? `${host}:${protocol === "https:" ? 443 : 80}` : host;
    const labels = { [`${META}member`]: name, [`${META}member_id`]: id, [`${META}learner`]: String(learner) };
    return [{ targets: [target], labels: { __scheme__: protocol.slice(0, -1), ...labels } }];
  });
}
