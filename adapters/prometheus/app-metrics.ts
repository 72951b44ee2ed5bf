/** What stops an application although the store works: services without a usable instance, and tokens that expire. */
import type { Labels, Page } from "./page.ts";

/** The number of services without a usable instance in a store, by cause. */
export interface StoreDownServices {
  /** undefined for the default store. */
  readonly namespace: string | undefined;
  readonly counts: Readonly<Record<string, number>>;
}

/** The token of a namespace that ends first. */
export interface AppToken {
  readonly namespace: string;
  /** In milliseconds since 1970; undefined if the namespace is no app. */
  readonly endsAt: number | undefined;
}

/** Services are no label, because the page needs no credentials and their number has no limit. */
export function addDownServices(page: Page, stores: () => AsyncIterable<StoreDownServices>): void {
  const help = "Services without a usable instance, because their instances have expired, are critical, or are all draining.";
  page.labelled("gauge", "quorate_services_down", help, ["cause", "namespace"], async () => {
    const samples: [Labels, number][] = [];
    for await (const { namespace, counts } of stores()) {
      for (const [cause, count] of Object.entries(counts)) {
        // There can be thousands of namespaces, so healthy ones have no series.
        if (namespace === undefined) samples.push([{ cause }, count]);
        else if (count > 0) samples.push([{ cause, namespace }, count]);
      }
    }
    return samples;
  });
}

/** Only the first expiry of each app, because the page must not name its services. */
export function addAppTokens(page: Page, tokens: () => readonly AppToken[]): void {
  const help = "When the first token of an app or of its services expires, in seconds since 1970. 0 if it was revoked with its issuer's.";
  page.labelled("gauge", "quorate_app_token_expiry_timestamp_seconds", help, ["namespace"], () =>
    tokens().flatMap(({ namespace, endsAt }): [Labels, number][] => (endsAt === undefined ? [] : [[{ namespace }, endsAt / 1_000]])),
  );
}
