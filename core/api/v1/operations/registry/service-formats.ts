/** Operations and formats for service discovery by third-party programs: see core/discovery. */
import * as z from "zod";
import { utf8Encode } from "../../../../bytes/utf8.ts";
import { ENDPOINTS_TYPE, loadAssignments } from "../../../../discovery/envoy.ts";
import type { Catalogue } from "../../../../discovery/instances.ts";
import { memberTargets, serviceTargets } from "../../../../discovery/prometheus.ts";
import { traefikConfig } from "../../../../discovery/traefik.ts";
import { errBadField } from "../../../../errors.ts";
import type { ReadOptions, RecipeContext } from "../../../../recipes/client-port.ts";
import { tagOf } from "../../../../recipes/follow.ts";
import { type ServiceCatalogue, type ServiceList, listServices, servicePrefix } from "../../../../recipes/registry/services.ts";
import { inSlices } from "../../../../flow/steps.ts";
import { checkUser } from "../../../../access/before-proposing.ts";
import { nameOf } from "../../../../access/caller.ts";
import { currentList } from "../../framework/list-cache.ts";
import { Listing, listJson } from "../../framework/long-json.ts";
import { type Call, operation } from "../../framework/operation.ts";
import { json } from "../../framework/reply.ts";
import { readableServices } from "./readable-services.ts";
import { GROUPS } from "../operation-groups.ts";

const FORMATS = ["prometheus", "traefik"] as const;
type Format = (typeof FORMATS)[number];

export const formatParam = z
  .enum(FORMATS)
  .optional()
  .describe("Output format: Prometheus (targets) or Traefik (services). Default: as in this API.");

const targetsOut = z.array(z.object({ targets: z.array(z.string()), labels: z.record(z.string(), z.string()) }));
const serverOut = z.object({ url: z.string(), weight: z.int(), preservePath: z.literal(true).optional() });
const traefikOut = z.strictObject({
  http: z
    .object({
      services: z.record(
        z.string(),
        z.object({ loadBalancer: z.object({ passHostHeader: z.boolean(), servers: z.array(serverOut).optional() }) }),
      ),
    })
    .optional(),
});
/** Schemas of the replies in these formats. */
export const FORMATS_OUT = [targetsOut, traefikOut] as const;

const instanceCount = (services: Catalogue): number => [...services.values()].reduce((sum, { length }) => sum + length, 0);

/** How many levels down the replies for Traefik and Envoy have their instances. */
const SERVERS_DEPTH = 6;

export async function writeAs({ host }: RecipeContext, format: Format, services: Catalogue): Promise<Listing> {
  const count = instanceCount(services);
  if (format === "prometheus") return new Listing(await inSlices(host, count, serviceTargets(services)), 1);
  return new Listing(await inSlices(host, count, traefikConfig(services)), SERVERS_DEPTH);
}

const members = operation("GET", "/v1/members", () => ({
  group: GROUPS.about,
  summary: "Returns the members of the cluster, as targets for Prometheus.",
  query: z.object({
    format: z.literal("prometheus").describe("Only `prometheus`. `etcdctl member list` and `quorate member list` have others."),
  }),
  replies: { 200: { description: "The members.", schema: targetsOut } },
  handle: async ({ member, caller, services }) => {
    checkUser(services.member.store.auth, nameOf(caller));
    return json(200, memberTargets(member.members()));
  },
}));

/** Above this, even short lists add up to a long read. */
const FEW_NAMES = 4;

/** Reads only the requested services, so that permission for these is enough. */
async function listNamed(
  { context, store, signal }: Pick<Call, "context" | "store" | "signal">,
  names: readonly string[],
  options: ReadOptions,
): Promise<ServiceCatalogue> {
  const read = (): Promise<ServiceList[]> => Promise.all(names.map((name) => listServices(context, name, {}, options)));
  const entriesOf = (all: ServiceList[]): number => all.reduce((sum, { instances }) => sum + instances.length, 0);
  const lists = await (names.length <= FEW_NAMES
    ? read()
    : store.readList({ key: utf8Encode(`services ${names[0]}`), signal, read, entriesOf }));
  const services = new Map(lists.map(({ instances }, at) => [names[at]!, instances]));
  const revision = Math.max(...lists.map((list) => list.revision));
  return { services, revision, etag: tagOf(lists.flatMap(({ instances }) => instances)) };
}

const endpoints = operation("POST", "/v3/discovery:endpoints", () => ({
  group: GROUPS.services,
  repeat: "none",
  summary: "Returns the instances of services as endpoints for Envoy.",
  description:
    "This is Envoy's endpoint discovery over REST. Instances with a host name instead of an IP address are not included, because Envoy accepts none. Nor are those without a port, unless their scheme is HTTP or HTTPS.",
  body: z.looseObject({
    resource_names: z.array(z.string()).max(1_000).optional().describe("Names of services. Default: all that the caller may read."),
    type_url: z.string().optional(),
  }),
  replies: {
    200: {
      description: "A `DiscoveryResponse`.",
      schema: z.object({
        version_info: z.string(),
        type_url: z.literal(ENDPOINTS_TYPE),
        resources: z.array(z.looseObject({ cluster_name: z.string() })),
      }),
    },
  },
  handle: async (call) => {
    const { body, context } = call;
    const { resource_names: requested, type_url: type = "" } = body;
    const names = [...new Set(requested)];
    if (type !== "" && type !== ENDPOINTS_TYPE) throw errBadField("type_url", `type_url: only ${ENDPOINTS_TYPE} is served here`);
    const toJson = async ({ services, etag }: ServiceCatalogue): Promise<Listing> => {
      const resources = await inSlices(context.host, instanceCount(services), loadAssignments(services, names));
      return new Listing({ version_info: etag.slice(1, -1), type_url: ENDPOINTS_TYPE, resources }, SERVERS_DEPTH);
    };
    const read = (options: ReadOptions): Promise<ServiceCatalogue> => listNamed(call, names, options);
    const { listing } = await (names.length === 0
      ? readableServices(call, { format: "envoy", toJson })
      : currentList(call, { prefixes: names.map(servicePrefix), variant: ["envoy", names], read, toJson }));
    return listJson(call, listing!);
  },
}));

export const discoveryOperations = [members, endpoints] as const;
