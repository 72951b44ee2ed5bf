/** What a member tells the others about the requests that it has received. It scans nothing, because they wait only a second. */
import { SHARED_FINDINGS_MAX, type UsageFacts } from "../replica/cluster/member-facts.ts";
import { byUrgency, findSeenTokenProblems } from "../access/app-token-expiry.ts";
import { refusedNames } from "../access/revoked-token-use.ts";
import type { HealthServices } from "./services.ts";
import { demandReviewOf } from "./unmet-demand.ts";

/** @param stores the default store and all namespaces */
export function usageFacts(stores: readonly HealthServices[]): Required<UsageFacts> {
  const demand = stores.flatMap((one) => demandReviewOf(one).unmet.map((unmet) => ({ ...unmet, namespace: one.namespace })));
  const tokens = stores.flatMap(({ member, namespace, wallMs }) =>
    findSeenTokenProblems(member.store, wallMs()).map((problem) => ({ ...problem, namespace })),
  );
  const knownFirst = demand.toSorted((a, b) => Number(b.isKnown) - Number(a.isKnown) || (b.since ?? 0) - (a.since ?? 0));
  return {
    refusedApps: stores.flatMap(({ member, namespace, wallMs }) =>
      namespace === undefined ? [] : refusedNames(member.store, namespace, wallMs()),
    ),
    unmetDemand: knownFirst.slice(0, SHARED_FINDINGS_MAX),
    tokenProblems: tokens.toSorted(byUrgency).slice(0, SHARED_FINDINGS_MAX),
  };
}
