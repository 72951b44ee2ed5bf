/** What a run has observed: violations, how often each check and fault occurred, and a trace. */
import type { VirtualTime } from "../../../testing/virtual-time.ts";
import type { Check } from "./checks.ts";
import type { Fault } from "./nemesis.ts";

export class Report {
  /** A run continues after a violation, so that one bug does not hide another. */
  readonly violations: { readonly check: Check; readonly message: string }[] = [];
  readonly coverage = new Map<Check | Fault, number>();
  readonly lines: string[] = [];
  readonly #time: VirtualTime;

  constructor(time: VirtualTime) {
    this.#time = time;
  }

  trace(line: string): void {
    this.lines.push(`${this.#time.now} ${line}`);
  }

  count(what: Check | Fault): void {
    this.coverage.set(what, (this.coverage.get(what) ?? 0) + 1);
  }

  /** Records one evaluation of a check. @param message describes the violation if `holds` is false */
  check(check: Check, holds: boolean, message: string): void {
    this.checkNone(check, holds ? [] : [message]);
  }

  /** Records the result of a checker that returns its violations. */
  checkNone(check: Check, messages: readonly string[]): void {
    this.count(check);
    for (const message of messages) {
      this.violations.push({ check, message });
      this.trace(`VIOLATION ${check}: ${message}`);
    }
  }
}
