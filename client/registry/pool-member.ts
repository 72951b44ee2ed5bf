/** Nodes of a pool, which join, report and leave with one request each. See core/recipes/registry/pools.ts. */
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import { type NodeStatus, checkNode, poolPrefix } from "../../core/recipes/registry/pools.ts";
import type { Value } from "../../core/recipes/registry/registry.ts";
import { Registration, type RegistrationOptions } from "./registration.ts";
import { refuseOptions, refuseUnknown } from "../../core/recipes/unknown-options.ts";
import { REGISTRATION_OPTIONS } from "../../core/recipes/registry/option-names.ts";
import { REPORT_TOLERANCE } from "../../core/recipes/registry/two-choices.ts";
import { keepTrying } from "../../core/recipes/background-work.ts";

const REPORT_MS = 1_000;

/** Membership of a node in a pool. It renews itself. */
export class PoolMember {
  readonly #context: RecipeContext;
  readonly #registration: Registration;
  #latest: NodeStatus;
  /** The last report that was scheduled. Never rejects. */
  #reporting: Promise<void> | undefined;
  /** A report that has not read `#latest` yet. */
  #scheduled: Promise<void> | undefined;
  #isRetrying = false;
  #reportedMs: number;

  private constructor(context: RecipeContext, registration: Registration, status: NodeStatus) {
    this.#context = context;
    this.#registration = registration;
    this.#latest = { ...status };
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
    refuseUnknown("pool.join", options, REGISTRATION_OPTIONS);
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
   * has changed by more than a tenth or the node has become idle. One that fails is sent again.
   * @throws QuorateError `badField`
   */
  report(status: NodeStatus): void {
    refuseOptions("member.report", arguments[1]);
    const latest = { ...this.#latest, ...status };
    checkNode(latest);
    this.#latest = latest;
    if (this.#isNews()) void this.#schedule();
  }

  /**
   * Waits until the pending report has been sent or has failed. A function without `waitUntil` awaits this before it responds, because it
   * may be frozen afterwards.
   */
  async flush(): Promise<void> {
    refuseOptions("member.flush", arguments[0]);
    await this.#reporting;
  }

  /** Removes the node from the pool. */
  async leave(): Promise<void> {
    refuseOptions("member.leave", arguments[0]);
    await this.#registration.leave();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#registration[Symbol.asyncDispose]();
  }

  #isNews(): boolean {
    const reported = this.#registration.value as NodeStatus;
    const { capacity = 1, inflight = 0, cpu = 0, ...rest } = checkNode(this.#latest) as NodeStatus;
    const tolerance = REPORT_TOLERANCE * Math.max(capacity, reported.capacity!);
    const hasBecomeIdle = inflight === 0 && reported.inflight !== 0;
    return (
      hasBecomeIdle ||
      Math.abs(capacity - reported.capacity!) > tolerance ||
      Math.abs(inflight - reported.inflight!) > tolerance ||
      Math.abs(cpu - (reported.cpu ?? 0)) > REPORT_TOLERANCE ||
      Object.entries(rest).some(([field, value]) => value !== (reported as Value)[field])
    );
  }

  /** @returns the report that will contain the latest status. Its failure is handled already */
  #schedule(): Promise<void> {
    if (this.#scheduled !== undefined) return this.#scheduled;
    this.#scheduled = this.#sendAfter(this.#reporting);
    this.#reporting = this.#scheduled.catch(() => this.#context.host.background(this.#retry()));
    this.#context.host.background(this.#reporting);
    return this.#scheduled;
  }

  async #sendAfter(previous: Promise<void> | undefined): Promise<void> {
    const { host } = this.#context;
    this.#registration.verify();
    await previous;
    await host.sleep(Math.max(0, this.#reportedMs + REPORT_MS - host.monotonicMs()), this.#registration.ended);
    await this.#registration.update(() => {
      this.#scheduled = undefined;
      this.#reportedMs = host.monotonicMs();
      return { ...checkNode(this.#latest), updatedAt: host.clockMs() };
    });
  }

  /** A node that is listed as busy gets no calls, so it may never have a reason for another report. */
  async #retry(): Promise<void> {
    const signal = this.#registration.ended;
    if (this.#isRetrying || signal.aborted) return;
    this.#isRetrying = true;
    await keepTrying(this.#context.host, { signal, what: `the report of the node ${JSON.stringify(this.id)}` }, async (onSuccess) => {
      await this.#schedule();
      this.#isRetrying = false;
      onSuccess();
    });
  }
}
