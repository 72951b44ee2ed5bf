/** What stops an application although the store works: services without a usable instance, and tokens that end. */
import { type ServiceProblems, countByCause } from "../../core/health/service-problems.ts";
import { nameOfSegment } from "../../core/recipes/names.ts";
import type { TokenProblem } from "../../core/replica/cluster/member-facts.ts";
import { type Sample, limitSeries, namespaceLabel, seriesOfStores } from "./named-series.ts";
import type { Labels, Page } from "./page.ts";

/** Any reader can invent names of services, and each series sends a notification. */
const UNKNOWN_NAMES_MAX = 10;

/** The services without a usable instance in a store. */
export interface StoreDownServices extends ServiceProblems {
  /** undefined for the default store. */
  readonly namespace: string | undefined;
}

/** The tokens of a namespace. */
export interface AppTokens {
  readonly namespace: string;
  /** When the first ends, in milliseconds since 1970; undefined if the namespace is no app. */
  readonly endsAt: number | undefined;
  /** The worst first. */
  readonly problems: readonly TokenProblem[];
}

/** Outages have a metric of their own, so that warnings cannot use up its series. */
export function addDownServices(page: Page, stores: () => AsyncIterable<StoreDownServices>): void {
  const help = "Services without a usable instance, because their instances have expired, are critical, are all draining, or were removed.";
  page.labelled("gauge", "quorate_services_down", help, ["cause", "namespace"], async () => {
    const samples: [Labels, number][] = [];
    for await (const { namespace, down } of stores()) {
      for (const [cause, count] of Object.entries(countByCause(down))) {
        // There can be thousands of namespaces, so healthy ones have no series.
        if (namespace === undefined) samples.push([{ cause }, count]);
        else if (count > 0) samples.push([{ cause, namespace }, count]);
      }
    }
    return samples;
  });
  const outageHelp = "1 for each service without a usable instance that is required, or that callers keep asking this member for.";
  page.labelled("gauge", "quorate_service_outage", outageHelp, ["name", "namespace"], () =>
    seriesOfStores(stores(), ({ namespace, down }) =>
      down.filter(({ asked }) => asked).map(({ service }) => [{ name: service, namespace: namespaceLabel(namespace) }, 1]),
    ),
  );
  const missingHelp = "How many more usable instances a required service should have, unless it is down.";
  page.labelled("gauge", "quorate_service_instances_missing", missingHelp, ["name", "namespace"], () =>
    seriesOfStores(stores(), ({ namespace, short }) =>
      short.map(({ service, min, usable }) => [{ name: service, namespace: namespaceLabel(namespace) }, min - usable]),
    ),
  );
  page.labelled(
    "gauge",
    "quorate_service_unusable",
    "1 for each other service without a usable instance.",
    ["cause", "name", "namespace"],
    () =>
      seriesOfStores(stores(), ({ namespace, down }) =>
        down.filter(({ asked }) => !asked).map(({ service, cause }) => [{ cause, name: service, namespace: namespaceLabel(namespace) }, 1]),
      ),
  );
  const unknownHelp = "Names that callers keep asking this member for, and of which no instance is known.";
  page.labelled("gauge", "quorate_services_unknown", unknownHelp, ["namespace"], () =>
    seriesOfStores(stores(), ({ namespace, unknown }) =>
      unknown.length === 0 ? [] : [[{ namespace: namespaceLabel(namespace) }, unknown.length]],
    ),
  );
  const namedHelp = `1 for each such name, up to ${UNKNOWN_NAMES_MAX} in a namespace.`;
  page.labelled("gauge", "quorate_service_unknown", namedHelp, ["name", "namespace"], () =>
    seriesOfStores(stores(), ({ namespace, unknown }) =>
      unknown.slice(0, UNKNOWN_NAMES_MAX).map((segment) => [{ name: nameOfSegment(segment), namespace: namespaceLabel(namespace) }, 1]),
    ),
  );
}

export function addAppTokens(page: Page, tokens: () => readonly AppTokens[]): void {
  const help = "When the first token of an app or of its services expires, in seconds since 1970. 0 if it was revoked with its issuer's.";
  page.labelled("gauge", "quorate_app_token_expiry_timestamp_seconds", help, ["namespace"], () =>
    tokens().flatMap(({ namespace, endsAt }): [Labels, number][] => (endsAt === undefined ? [] : [[{ namespace }, endsAt / 1_000]])),
  );
  const endHelp = "When a token that an app or a service may need ends or has ended, in seconds since 1970, by its use at this member.";
  page.labelled("gauge", "quorate_app_token_end_timestamp_seconds", endHelp, ["namespace", "use", "user"], () =>
    limitSeries(
      tokens().map(({ namespace, problems }) =>
        problems.filter(({ use }) => use !== "unused").map(({ user, use, endsAt }): Sample => [{ namespace, use, user }, endsAt / 1_000]),
      ),
    ),
  );
}
