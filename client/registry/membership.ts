/** Membership in a group, which begins, changes and ends with one request each. See core/recipes/registry/groups.ts. */
import type { RecipeContext } from "../../core/recipes/client-port.ts";
import {
  type Member,
  type View,
  type ViewStep,
  type WatchGroupOptions,
  assign,
  groupPrefix,
  rawViews,
  viewOf,
  watchGroup,
} from "../../core/recipes/registry/groups.ts";
import { type KeysAsOf, readUnder } from "../../core/recipes/follow.ts";
import { type StaleOptions, WatchSupervisor } from "../../core/recipes/watch-supervisor.ts";
import { registryIn } from "../../core/recipes/registry/read-registry.ts";
import { unsliced } from "../../core/flow/steps.ts";
import { randomLease } from "../../core/recipes/session/session.ts";
import { Registration, type RegistrationOptions } from "./registration.ts";
import { whenAborted } from "../../core/recipes/when-aborted.ts";
import { refuseOptions, refuseUnknown } from "../../core/recipes/unknown-options.ts";
import { REGISTRATION_OPTIONS } from "../../core/recipes/registry/option-names.ts";

/** Options for joining a group. */
export interface JoinOptions extends RegistrationOptions, StaleOptions {
  /** ID of the member. Default: a random one. */
  id?: string | undefined;
}

/** Membership in a group. It renews itself, and watches the other members. */
export class Membership {
  readonly #registration: Registration;
  readonly #context: RecipeContext;
  readonly #name: string;
  readonly #following: WatchSupervisor;
  #view: View;

  private constructor(context: RecipeContext, name: string, registration: Registration, read: KeysAsOf, { onStale }: StaleOptions) {
    this.#context = context;
    this.#name = name;
    this.#registration = registration;
    this.#view = viewOf(unsliced(registryIn(groupPrefix(name), read)));
    let first: KeysAsOf | undefined = read;
    this.#following = new WatchSupervisor(context.host, `the watch of the group ${JSON.stringify(name)}`, (attempt) => {
      const views = rawViews(context, name, attempt, first);
      first = undefined; // a later attempt reads again
      return this.#follow(views, attempt.signal);
    });
    this.#following.arrived();
    this.#following.reportTo(onStale);
    whenAborted(registration.lost, () => this.#following.end());
  }

  /** Joins a group. @throws QuorateError `conflict` if the ID belongs to another client; `badField` */
  static async join(context: RecipeContext, name: string, data: unknown, options: JoinOptions = {}): Promise<Membership> {
    refuseUnknown("group.join", options, ["id", "onStale", ...REGISTRATION_OPTIONS]);
    const { id = randomLease(context), onStale, ...rest } = options;
    const value = { data, since: context.host.clockMs() };
    const target = { kind: "groups", name, id, prefix: groupPrefix(name) } as const;
    const registration = await Registration.open(context, target, value, rest);
    try {
      return new Membership(context, name, registration, await readUnder(context, target.prefix, { signal: options.signal }), { onStale });
    } catch (error) {
      await registration.undo();
      throw error;
    }
  }

  /** ID of this member, unique within its group. */
  get id(): string {
    return this.#registration.id;
  }

  /** Revision at which this member joined. It is higher after each time that it has had to join again. */
  get incarnation(): number {
    return this.#registration.incarnation;
  }

  /** Fires when another client has taken the ID. */
  get signal(): AbortSignal {
    return this.#registration.signal;
  }

  /** The latest view known to this client. */
  get view(): View {
    this.#following.revive();
    return this.#view;
  }

  /** Whether the view may be outdated because the watch is interrupted. It reconnects automatically until the membership ends. */
  get stale(): boolean {
    return this.#following.isStale;
  }

  /** The members in the latest view known to this client. */
  members(): readonly Member[] {
    return this.view.members;
  }

  /** Yields the members of the group, now and after each change. */
  watch(options?: WatchGroupOptions): AsyncGenerator<ViewStep, void, void> {
    return watchGroup(this.#context, this.#name, options);
  }

  /**
   * Whether `assign` gives a key to this member. Other members may have a different view at the moment. Only a lock or a write with `guard`
   * ensures that no two members act on the key. Always false after `leave`, or after another client has taken the ID.
   */
  owns(key: string): boolean {
    return !this.#registration.ended.aborted && assign([key], this.view).get(key) === this.id;
  }

  /** Changes this member's data. */
  async update(data: unknown): Promise<void> {
    refuseOptions("membership.update", arguments[1]);
    await this.#registration.update((value) => ({ ...value, data }));
  }

  /** Leaves the group. */
  async leave(): Promise<void> {
    refuseOptions("membership.leave", arguments[0]);
    this.#following.close();
    await this.#registration.leave();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#following.close();
    await this.#registration[Symbol.asyncDispose]();
  }

  async #follow(views: AsyncIterable<View>, signal: AbortSignal): Promise<void> {
    for await (const view of views) {
      if (signal.aborted) return;
      this.#view = view;
      this.#following.arrived();
      const listed = view.members.find(({ incarnation }) => incarnation === this.incarnation);
      // A takeover with the same secret keeps the incarnation, but has its own time of joining.
      if (listed?.since !== this.#registration.value["since"]) this.#registration.verify();
    }
  }
}
