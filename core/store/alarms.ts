/** The alarms of the cluster, and what they refuse. */
import { errCorrupt, errNoSpace } from "../errors.ts";
import { assert } from "../invariant.ts";
import type { Alarm, CommandBody, TxnRequest } from "./command.ts";

export class Alarms {
  #raised: readonly Alarm[] = [];

  /** In the order in which they were raised. */
  get all(): readonly Alarm[] {
    return this.#raised;
  }

  load(alarms: readonly Alarm[]): void {
    this.#raised = [...alarms];
  }

  has(kind: Alarm["alarm"]): boolean {
    return this.#raised.some(({ alarm }) => alarm === kind);
  }

  /** @returns the affected alarm; empty when disarming one that was not raised */
  set(action: "activate" | "deactivate", alarm: Alarm): Alarm[] {
    const same = (one: Alarm): boolean => one.alarm === alarm.alarm && one.memberId === alarm.memberId;
    const raised = this.#raised.find(same);
    if (action === "activate") {
      if (raised === undefined) this.#raised = [...this.#raised, alarm];
      return [alarm];
    }
    this.#raised = this.#raised.filter((one) => !same(one));
    return raised === undefined ? [] : [raised];
  }

  /**
   * Refuses a command that may not be executed while an alarm is raised.
   * @param isSpaceFreeing whether a command that may add data serves to free space
   * @throws QuorateError corrupt, noSpace
   */
  refuse(command: CommandBody, isSpaceFreeing: (command: CommandBody) => boolean): void {
    // As in etcd, users can be changed and can log in: an operator must be able to disarm an alarm.
    if (this.#raised.length === 0 || command.kind === "alarm" || command.kind === "auth") return;
    if (this.has("corrupt")) throw errCorrupt();
    if (this.has("nospace") && mayGrow(command) && !isSpaceFreeing(command)) throw errNoSpace();
  }

  /** A duplicate alarm would stay active after an operator disarmed it. @throws InvariantError */
  check(): void {
    const names = this.#raised.map(({ alarm, memberId }) => `${alarm} of member ${memberId}`);
    const twice = names.find((name, at) => names.indexOf(name) !== at);
    assert(twice === undefined, () => `the alarm ${twice} is raised twice`);
  }
}

/** Whether a command may add data. Both branches of a transaction count, as in etcd. */
export function mayGrow(command: CommandBody): boolean {
  switch (command.kind) {
    case "put":
    case "append":
    case "leaseGrant":
    case "add":
    case "take":
      return true;
    case "txn":
      return txnMayGrow(command);
    case "v2":
      return command.method !== "delete";
    default:
      return false;
  }
}

function txnMayGrow(request: TxnRequest): boolean {
  const adds = (operation: TxnRequest["success"][number]): boolean =>
    operation.op === "put" || operation.op === "append" || (operation.op === "txn" && txnMayGrow(operation));
  return request.extras?.grants !== undefined || request.success.some(adds) || request.failure.some(adds);
}
