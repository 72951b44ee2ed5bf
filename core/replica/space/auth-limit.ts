/**
 * Limits the size of users and roles, which the space quota does not count. Only the proposer checks it, so applying a log or loading a
 * snapshot does not depend on the limit. Changes in flight can exceed it slightly.
 */
import { errTooManyUsers } from "../../errors.ts";
import type { CommandBody } from "../../store/command.ts";
import type { StateMachine } from "../../store/state-machine.ts";
import { AUTH_BYTES_MAX } from "../limits.ts";

/** One limit for a store and all its namespaces, since they share the memory. */
export class AuthLimit {
  readonly #store: StateMachine;
  readonly #bytesMax: number;
  #refused = 0;

  constructor(store: StateMachine, bytesMax = AUTH_BYTES_MAX) {
    this.#store = store;
    this.#bytesMax = bytesMax;
  }

  /** The bytes in use, and the number of changes refused since the start. */
  get usage(): { readonly used: number; readonly refused: number } {
    const used = this.#store.namespaces().reduce((sum, [, { auth }]) => sum + auth.bytes, this.#store.auth.bytes);
    return { used, refused: this.#refused };
  }

  /** Refuses a command that would grow users and roles beyond the limit. @throws QuorateError tooManyUsers */
  admit(command: CommandBody): void {
    const inner = command.kind === "namespace" ? command.command : command;
    if (inner.kind !== "auth") return;
    const { auth } = command.kind === "namespace" ? this.#store.namespace(command.name) : this.#store;
    const added = auth.bytesAddedBy(inner.change);
    if (added === 0 || this.usage.used + added <= this.#bytesMax) return;
    this.#refused++;
    throw errTooManyUsers(this.#bytesMax);
  }
}
