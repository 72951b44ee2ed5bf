/**
 * The limit of users and roles, which the space quota does not count. Only the proposer checks it: a log means the same with any limit, and a
 * state above it is loaded like any other. Changes that are on their way when it is reached can exceed it a little.
 */
import { errTooManyUsers } from "../errors.ts";
import type { CommandBody } from "../store/command.ts";
import type { StateMachine } from "../store/state-machine.ts";
import { AUTH_BYTES_MAX } from "./limits.ts";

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

  /** Refuses a command that adds more to users and roles than there is room for. @throws QuorateError tooManyUsers */
  admit(command: CommandBody): void {
    const own = command.kind === "namespace" ? command.command : command;
    if (own.kind !== "auth") return;
    const { auth } = command.kind === "namespace" ? this.#store.namespace(command.name) : this.#store;
    const added = auth.bytesAddedBy(own.change);
    if (added === 0 || this.usage.used + added <= this.#bytesMax) return;
    this.#refused++;
    throw errTooManyUsers(this.#bytesMax);
  }
}
