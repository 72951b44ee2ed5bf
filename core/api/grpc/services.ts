/** All services of the gRPC server: etcd's API, health and reflection. */
import type { Service } from "../v3/services/services.ts";
import { type HealthDeps, healthService } from "./health.ts";
import { reflectionServices } from "./reflection.ts";

/** @param services etcd's services, from `v3Services` */
export function grpcServices(services: readonly Service[], deps: HealthDeps): Service[] {
  const described = [...services, healthService(deps)];
  return [...described, ...reflectionServices(described)];
}
