/**
 * Services for Traefik, which polls them as a part of its configuration (`providers.http`). Routers, which say what goes where, stay in the
 * user's own files and name a service `api@http`.
 * Source: doc.traefik.io/traefik/providers/http, and the reference of the dynamic configuration.
 */
import { type Steps, converted } from "../flow/steps.ts";
import { defaultPort } from "../recipes/registry/endpoint.ts";
import type { Instance } from "../recipes/registry/services.ts";
import { type Catalogue, authorityOf, inService, wholeWeights } from "./instances.ts";

interface Server {
  readonly url: string;
  readonly weight: number;
  /** Traefik ignores the path of `url` without this. Omitted where possible, because releases before 3.2 reject it. */
  readonly preservePath?: true;
}

interface Service {
  readonly loadBalancer: { readonly passHostHeader: boolean; readonly servers?: readonly Server[] };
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
    const usable = yield* inService(instances, ({ scheme = "http" }) => SCHEMES.has(scheme));
    const weights = wholeWeights(usable, WEIGHT_MAX);
    const servers = yield* converted(usable.entries(), ([at, one]) => serverOf(one, weights[at]!));
    // Platforms route a URL by its host name, so they must not get the Host header of the client. Traefik has one setting per service.
    const passHostHeader = usable.every(({ url }) => url === undefined);
    // Traefik rejects empty sections. Without servers it responds with 503.
    entries.push([name, { loadBalancer: { passHostHeader, ...(servers.length > 0 && { servers }) } }]);
  }
  return entries.length === 0 ? {} : { http: { services: Object.fromEntries(entries) } };
}

function serverOf({ scheme = "http", address, port, url }: Instance, weight: number): Server {
  if (url === undefined) return { url: `${scheme}://${authorityOf({ address, port })}`, weight };
  // This becomes the Host header, in which a browser would not send the default port either.
  const origin = `${scheme}://${authorityOf({ address, port: port === defaultPort(scheme) ? undefined : port })}`;
  const path = pathOf(url);
  return path === "/" ? { url: origin, weight } : { url: origin + path, weight, preservePath: true };
}

/** The path of a URL. Traefik disables a whole service for one malformed escape. */
function pathOf(url: string): string {
  return new URL(url).pathname.replace(/%(?![0-9a-f]{2})/gi, "%25");
}
