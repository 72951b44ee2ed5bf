/** Counters of `/v2/stats/store`: requests to this member through the v2 API since it started. */
import type { Bytes } from "../../bytes/bytes.ts";
import type { V2Action } from "../../store/v2-tree/v2-command.ts";

/** Kinds of requests, by the prefix of their fields in the reply, in its order. */
const KINDS = ["gets", "sets", "delete", "update", "create", "compareAndSwap", "compareAndDelete"] as const;
export type CounterKind = (typeof KINDS)[number];

const OF_ACTION: Readonly<Record<V2Action, CounterKind | null>> = {
  set: "sets",
  create: "create",
  update: "update",
  delete: "delete",
  compareAndSwap: "compareAndSwap",
  compareAndDelete: "compareAndDelete",
  expire: null, // counted by the tree
};

interface Conditions {
  readonly prevExist: boolean | null;
  readonly prevIndex: number;
  readonly prevValue: Bytes;
}

export class StoreCounters {
  readonly #done = new Map<CounterKind, number>();
  readonly #refused = new Map<CounterKind, number>();

  count(kind: CounterKind, done: boolean): void {
    const counts = done ? this.#done : this.#refused;
    counts.set(kind, (counts.get(kind) ?? 0) + 1);
  }

  countDone(action: V2Action): void {
    const kind = OF_ACTION[action];
    if (kind !== null) this.count(kind, true);
  }

  countRefused(method: "put" | "post" | "delete", request: Conditions): void {
    const conditional = request.prevIndex > 0 || request.prevValue !== "";
    if (method === "delete") this.count(conditional ? "compareAndDelete" : "delete", false);
    else if (method === "post" || request.prevExist === false) this.count("create", false);
    else if (conditional) this.count("compareAndSwap", false);
    else this.count(request.prevExist === null ? "sets" : "update", false);
  }

  /** Counts of successful and failed requests, by the action names of etcd's metrics. */
  *actions(): Iterable<readonly [action: string, done: number, refused: number]> {
    for (const kind of KINDS) {
      const action = kind === "gets" || kind === "sets" ? kind.slice(0, -1) : kind;
      yield [action, this.#done.get(kind) ?? 0, this.#refused.get(kind) ?? 0];
    }
  }

  /** Encodes the counters in etcd's order: `"getsSuccess":1,"getsFail":0,…`. */
  encode(): string {
    return KINDS.map((kind) => `"${kind}Success":${this.#done.get(kind) ?? 0},"${kind}Fail":${this.#refused.get(kind) ?? 0}`).join(",");
  }
}
