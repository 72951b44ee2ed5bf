/** Instances of services, which register, change and leave with one request each. See core/recipes/registry/services.ts. */
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import { type Duration, milliseconds } from "../../core/recipes/durations.ts";
import { checkService } from "../../core/recipes/registry/service-input.ts";
import { type ServiceInfo, servicePrefix } from "../../core/recipes/registry/services.ts";
import { Registration, type RegistrationOptions } from "./registration.ts";
import { refuseOptions, refuseUnknown } from "../../core/recipes/unknown-options.ts";
import { REGISTRATION_OPTIONS } from "../../core/recipes/registry/option-names.ts";
import type { AnnouncedService } from "./announcement.ts";
import { checkHealthCheck } from "./health-check.ts";

const TTL = "30s";

/** A registered instance. It renews itself, and registers again after an interruption. */
export class ServiceRegistration {
  readonly #registration: Registration;
  readonly #context: RecipeContext;

  /** @internal */
  constructor(context: RecipeContext, registration: Registration) {
    this.#context = context;
    this.#registration = registration;
  }

  /** ID of the instance, unique within its service. */
  get id(): string {
    return this.#registration.id;
  }

  /** The secret with which a restarted program can take over this registration. */
  get secret(): string {
    return this.#registration.secret;
  }

  /** Fires when another client has taken the ID. */
  get signal(): AbortSignal {
    return this.#registration.signal;
  }

  /** Updates the instance. Omitted fields stay the same. @throws QuorateError `conflict` if another client has taken the ID */
  async update(change: Partial<ServiceInfo>): Promise<void> {
    refuseOptions("registration.update", arguments[1]);
    checkHealthCheck(change.check);
    await this.#registration.update((value) => checkService({ ...(value as unknown as ServiceInfo), ...change }));
  }

  /**
   * Marks the instance as draining, so that it gets no new work, and removes it after `drainFor`. An outage, a refusal or a takeover of the
   * ID does not make it fail, so it is safe in a signal handler.
   */
  async drain(drainFor: Duration, signal?: AbortSignal): Promise<void> {
    refuseOptions("registration.drain", signal, arguments[2]);
    const drainMs = milliseconds(drainFor, "drainFor");
    await this.#registration.updateBeforeLeaving((value) => ({ ...value, status: "draining" }));
    await this.#context.host.sleep(drainMs, signal);
    await this.leave();
  }

  /** Removes the instance. */
  async leave(): Promise<void> {
    refuseOptions("registration.leave", arguments[0]);
    return this.#registration.leave();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#registration[Symbol.asyncDispose]();
  }
}

/**
 * Registers an instance and keeps it registered. The TTL is 30 s by default. For a function that does not keep running, use
 * `announceService`.
 * @throws QuorateError `conflict` if the ID belongs to another client; `badField`
 */
export async function registerService(
  context: RecipeContext,
  name: string,
  id: string,
  info: AnnouncedService,
  options: RegistrationOptions = {},
): Promise<ServiceRegistration> {
  refuseUnknown("services.register", options, REGISTRATION_OPTIONS);
  checkHealthCheck(info.check);
  const { ttl = TTL, secret, signal } = options;
  const target = { kind: "services", name, id, prefix: servicePrefix(name) } as const;
  return new ServiceRegistration(context, await Registration.open(context, target, checkService(info), { ttl, secret, signal }));
}
