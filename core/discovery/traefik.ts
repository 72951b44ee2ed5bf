/**
 * Services for Traefik, which polls them as a part of its configuration (`providers.http`). Routers, which say what goes where, stay in the
 * user's own files and name a service `api@http`.
 * Source: doc.traefik.io/traefik/providers/http, and the reference of the dynamic configuration.
 */
import { type Steps, converted } from "../flow/steps.ts";
import { type Catalogue, authorityOf, inService, wholeWeights } from "./instances.ts";

interface Server {
  readonly url: string;
  readonly weight: number;
}

interface Service {
  readonly loadBalancer: { readonly passHostHeader: true; readonly servers?: readonly Server[] };
}

export interface TraefikConfig {
  readonly http?: { readonly services: Readonly<Record<string, Service>> };
}

/** Schemes that Traefik's HTTP services know. */
const SCHEMES: ReadonlySet<string> = new Set(["http", "https", "h2c"]);
const WEIGHT_MAX = 1_000_000;
/**
 * Traefik parses the response as YAML, which rejects some of these characters and reads others as a space. One service could then get the
 * requests of another.
 */
const NOT_IN_YAML = /[\p{Cc}\p{Zl}\p{Zp}\uFEFF\uFFFE\uFFFF]/u;

export function* traefikConfig(services: Catalogue): Steps<TraefikConfig> {
  const entries: [string, Service][] = [];
  for (const [name, instances] of services) {
    if (NOT_IN_YAML.test(name)) continue;
    const usable = yield* inService(instances.filter(({ scheme = "http" }) => SCHEMES.has(scheme)));
    const weights = wholeWeights(usable, WEIGHT_MAX);
    const servers = yield* converted(usable.entries(), ([at, one]) => ({
      url: `${one.scheme ?? "http"}://${authorityOf(one)}`,
      weight: weights[at]!,
    }));
    // Traefik rejects empty sections. Without servers it responds with 503.
    entries.push([name, { loadBalancer: { passHostHeader: true, ...(servers.length > 0 && { servers }) } }]);
  }
  return entries.length === 0 ? {} : { http: { services: Object.fromEntries(entries) } };
}
