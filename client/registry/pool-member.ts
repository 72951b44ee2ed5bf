/** Nodes of a pool, which join, report and leave with one request each. See core/recipes/registry/pools.ts. */
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import { type NodeStatus, checkNode, poolPrefix } from "../../core/recipes/registry/pools.ts";
import type { Value } from "../../core/recipes/registry/registry.ts";
import { Registration, type RegistrationOptions } from "./registration.ts";

const REPORT_MS = 1_000;
/** Smaller changes are not reported. */
const CHANGE = 0.1;

/** Membership of a node in a pool. It renews itself. */
export class PoolMember {
  readonly #context: RecipeContext;
  readonly #registration: Registration;
  #latest: NodeStatus;
  #reporting: Promise<void> | undefined;
  #reportedMs: number;

  private constructor(context: RecipeContext, registration: Registration, status: NodeStatus) {
    this.#context = context;
    this.#registration = registration;
    this.#latest = status;
    this.#reportedMs = context.host.monotonicMs();
  }

  /** Adds a node to a pool. @throws QuorateError `conflict` if the ID belongs to another client; `badField` */
  static async join(
    context: RecipeContext,
    pool: string,
    id: string,
    status: NodeStatus,
    options: RegistrationOptions = {},
  ): Promise<PoolMember> {
    const target = { kind: "pools", name: pool, id, prefix: poolPrefix(pool) } as const;
    const value = { ...checkNode(status), updatedAt: context.host.clockMs() };
    return new PoolMember(context, await Registration.open(context, target, value, options), status);
  }

  /** ID of this node, unique within its pool. */
  get id(): string {
    return this.#registration.id;
  }

  /** Fires when another client has taken the ID. */
  get signal(): AbortSignal {
    return this.#registration.signal;
  }

  /**
   * Reports the status of the node. Fields that are left out keep their values. Reports are sent at most once a second, and only if a value
   * has changed by more than a tenth.
   * @throws QuorateError `badField`
   */
  report(status: NodeStatus): void {
    const latest = { ...this.#latest, ...status };
    checkNode(latest);
    this.#latest = latest;
    if (this.#reporting !== undefined || !this.#isNews()) return;
    this.#reporting = this.#sendReport().finally(() => (this.#reporting = undefined));
    this.#context.host.background(this.#reporting);
  }

  /**
   * Waits until the pending report has been sent or has failed. A function without `waitUntil` awaits this before it responds, because it
   * may be frozen afterwards.
   */
  async flush(): Promise<void> {
    await this.#reporting;
  }

  /** Removes the node from the pool. */
  async leave(): Promise<void> {
    await this.#registration.leave();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#registration[Symbol.asyncDispose]();
  }

  #isNews(): boolean {
    const reported = this.#registration.value as NodeStatus;
    const { capacity = 1, inflight = 0, cpu = 0, ...rest } = this.#latest;
    const most = Math.max(capacity, reported.capacity!);
    return (
      Math.abs(capacity - reported.capacity!) > CHANGE * most ||
      Math.abs(inflight - reported.inflight!) > CHANGE * most ||
      Math.abs(cpu - (reported.cpu ?? 0)) > CHANGE ||
      Object.entries(rest).some(([field, value]) => value !== (reported as Value)[field])
    );
  }

  async #sendReport(): Promise<void> {
    const { host } = this.#context;
    try {
      do {
        await host.sleep(Math.max(0, this.#reportedMs + REPORT_MS - host.monotonicMs()), this.signal);
        this.#reportedMs = host.monotonicMs();
        await this.#registration.update(() => ({ ...checkNode(this.#latest), updatedAt: host.clockMs() }));
      } while (this.#isNews());
    } catch {
      // The next report includes what this one could not send. If another client has taken the ID, the signal fires.
    }
  }
}
