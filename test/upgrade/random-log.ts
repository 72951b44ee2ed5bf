/**
 * Random logs of everything that members write: keys, transactions, leases, v2 nodes, users and roles, sessions, alarms and compactions.
 * There are few names, so that commands meet what earlier ones have left, and many are refused.
 */
import type { Bytes } from "../../core/bytes/bytes.ts";
import type { AuthChange } from "../../core/store/auth/auth-change.ts";
import type {
  AppendRequest,
  Compare,
  Operation,
  OwnCommand,
  PutRequest,
  RangeRequest,
  StoreCommand,
  TxnRequest,
} from "../../core/store/command.ts";
import { SESSION_IDLE_MS_MAX } from "../../core/store/sessions.ts";
import type { StateMachine } from "../../core/store/state-machine.ts";
import { Chance } from "../helpers/chance.ts";

export interface LogEntry {
  readonly command: OwnCommand;
  readonly index: number;
  readonly term: number;
}

const KEYS = ["a", "b", "c", "/d", "/d/x", "/d/y", "/d/y/z", "/quorate/queues/q/i/1", "/quorate/config/c", "\xff\0"] as Bytes[];
const ENDS = ["", "", "", "\0", "c", "/e", "b", "a"] as Bytes[];
const VALUES = ["", "1", "2", "value \x00\xff", "x".repeat(300), "y".repeat(3000)] as Bytes[];
const TYPES = ["text/plain", "application/json"] as Bytes[];
const PATHS = ["/", "/d", "/d/x", "/d/y", "/d/y/z", "/e", "/e/f", "/quorate"] as Bytes[];
const LEASES = ["0", "0", "7", "-8", "5861056137826304001", "99"];
const USERS = ["root", "ann", "bob", ""];
const ROLES = ["root", "reader", "writer", ""];
const MEMBERS = ["1", "18446744073709551615"];
const CLIENTS = ["c1", "c2", "once k1", "once k2", "once k3"];
const HASH = "plain:pw";
/** Ids of the leases of v2 nodes begin here. */
const OWN_LEASES = /^46116860184273/;

const SECURED: readonly AuthChange[] = [
  { op: "userAdd", name: "root", hash: HASH },
  { op: "userGrant", name: "root", role: "root" },
  { op: "userAdd", name: "ann", hash: HASH },
  { op: "roleAdd", name: "writer" },
  { op: "roleGrant", name: "writer", permission: { type: "readwrite", key: "/" as Bytes, end: "0" as Bytes } },
  { op: "userGrant", name: "ann", role: "writer" },
  { op: "enable" },
];

/** Draws one entry after the other. */
export class RandomLog {
  readonly #chance: Chance;
  readonly #state: Pick<StateMachine, "revision" | "leaseTable" | "auth" | "clockMs">;
  #index = 0;
  #term = 1;
  #time = 1_700_000_000_000;
  #marked = { index: 0, hash: 0 };
  /** Commands that come first: in half of the logs, users and roles are there from the start. */
  readonly #first: AuthChange[];

  /** @param state the state so far, so that the log can refer to existing leases, revisions and users */
  constructor(seed: number, state: Pick<StateMachine, "revision" | "leaseTable" | "auth" | "clockMs">) {
    this.#chance = new Chance(seed, "log");
    this.#state = state;
    this.#first = this.#chance.hit(0.5) ? SECURED.slice() : [];
  }

  next(): LogEntry {
    const chance = this.#chance;
    if (chance.hit(0.01)) this.#term++;
    // The clock of a new leader may be behind, and now and then nothing happens for longer than sessions last.
    this.#time += chance.hit(0.01) ? SESSION_IDLE_MS_MAX : chance.int(-20, 2_000);
    const first = this.#first.shift();
    const body: StoreCommand = first === undefined ? this.#body() : { kind: "auth", change: first };
    const session = chance.hit(0.15) ? { session: { client: chance.pick(CLIENTS), sequence: chance.int(1, 4) } } : {};
    const revision = Math.max(0, this.#state.auth.revision - (chance.hit(0.05) ? 1 : 0));
    const auth = chance.hit(0.8) ? { auth: { user: chance.hit(0.5) ? "root" : chance.pick(USERS), revision } } : {};
    return { command: { ...body, time: this.#time, ...session, ...auth } as OwnCommand, index: ++this.#index, term: this.#term };
  }

  /** Takes note of the result of a `hashMark`, which the next `hashVerify` repeats. */
  marked(index: number, hash: number): void {
    this.#marked = { index, hash };
  }

  #body(): StoreCommand {
    const chance = this.#chance;
    const term = chance.pick([0, this.#term, this.#term, this.#term - 1]);
    const kind = chance.pick([
      ...["put", "put", "put", "put", "append", "delete", "txn", "txn", "txn", "txn", "v2", "v2", "v2", "v2", "v2", "v2"],
      ...["leaseGrant", "leaseGrant", "leaseRevoke", "leaseCheckpoint", "compact", "auth", "auth", "auth", "alarm", "alarm"],
      ...["hashMark", "hashVerify"],
    ]) as Exclude<StoreCommand["kind"], "rules" | "request">;
    switch (kind) {
      case "put":
        return { kind, ...this.#put() };
      case "append":
        return { kind, ...this.#append() };
      case "delete":
        return { kind, ...this.#range(), prevKv: chance.hit(0.5) };
      case "txn":
        return { kind, ...this.#txn(0) };
      case "compact":
        return { kind, revision: this.#state.revision - chance.int(-1, 60) };
      case "leaseGrant":
        return { kind, id: chance.pick(LEASES), ttlSeconds: chance.pick([1, 60, 900, 9_000_000_001]) };
      case "leaseRevoke":
        return { kind, id: this.#lease(), term };
      case "leaseCheckpoint":
        return { kind, remainingMs: [1, 2].map(() => [this.#lease(), chance.pick([0, 1_234, 60_000, 900_000])] as const), term };
      case "hashMark":
        return { kind, term };
      case "hashVerify":
        return { kind, ...this.#marked, term };
      case "auth":
        return { kind, change: this.#authChange() };
      case "alarm":
        return { kind, ...this.#alarm() };
      case "v2":
        return {
          kind,
          method: chance.pick(["put", "put", "put", "post", "delete"]),
          path: chance.pick(PATHS),
          dir: chance.hit(0.2),
          recursive: chance.hit(0.3),
          value: chance.pick(VALUES),
          ttlSeconds: chance.pick([null, null, -1, 0, 10, 5_000]),
          refresh: chance.hit(0.1),
          prevValue: chance.hit(0.1) ? chance.pick(VALUES) : null,
          prevIndex: chance.hit(0.1) ? this.#state.revision - chance.int(0, 5) : null,
          prevExist: chance.hit(0.2) ? chance.hit(0.5) : null,
        };
    }
  }

  #alarm(): Pick<Extract<StoreCommand, { kind: "alarm" }>, "action" | "alarm"> {
    const chance = this.#chance;
    const memberId = chance.pick(MEMBERS);
    if (chance.hit(0.7)) return { action: "deactivate", alarm: { memberId, alarm: chance.pick(["nospace", "corrupt"]) } };
    // Little else is applied while the state is considered corrupt.
    return { action: "activate", alarm: { memberId, alarm: chance.hit(0.1) ? "corrupt" : "nospace" } };
  }

  /** A lease that exists if there is one, also that of a v2 node. */
  #lease(): string {
    const all = [...this.#state.leaseTable.all()].map(({ id }) => id);
    const own = all.filter((id) => OWN_LEASES.test(id));
    return this.#chance.pick(own.length > 0 && this.#chance.hit(0.5) ? own : [...all, ...LEASES]);
  }

  #range(): { readonly key: Bytes; readonly end: Bytes } {
    return { key: this.#chance.pick(KEYS), end: this.#chance.pick(ENDS) };
  }

  #typed(): { readonly contentType?: Bytes } {
    return this.#chance.hit(0.1) ? { contentType: this.#chance.pick(TYPES) } : {};
  }

  #put(): PutRequest {
    const chance = this.#chance;
    const flags = { prevKv: chance.hit(0.3), ignoreValue: chance.hit(0.1), ignoreLease: chance.hit(0.1) };
    return { key: chance.pick(KEYS), value: chance.pick(VALUES), lease: chance.pick(LEASES), ...flags, ...this.#typed() };
  }

  #append(): AppendRequest {
    const chance = this.#chance;
    const suffix = chance.pick(["", "~g"]) as Bytes;
    return { prefix: chance.pick(KEYS), suffix, value: chance.pick(VALUES), lease: chance.pick(LEASES), ...this.#typed() };
  }

  #txn(depth: number): TxnRequest {
    const some = <T>(max: number, draw: () => T): T[] => Array.from({ length: this.#chance.int(0, max) }, draw);
    return {
      compare: some(2, () => this.#compare()),
      success: some(4, () => this.#operation(depth)),
      failure: some(3, () => this.#operation(depth)),
    };
  }

  #compare(): Compare {
    const chance = this.#chance;
    const target = chance.pick(["version", "create", "mod", "value", "lease", null] as const);
    const value = target === "value" ? chance.pick(VALUES) : target === "lease" ? (chance.pick(LEASES) as Bytes) : chance.int(0, 3);
    return { ...this.#range(), target, operator: chance.pick(["equal", "greater", "less", "notEqual", null]), value };
  }

  #operation(depth: number): Operation {
    switch (this.#chance.pick(["put", "put", "put", "append", "delete", "range", "txn"])) {
      case "append":
        return { op: "append", ...this.#append() };
      case "delete":
        return { op: "delete", ...this.#range(), prevKv: this.#chance.hit(0.5) };
      case "range":
        return { op: "range", ...this.#read() };
      case "txn":
        return depth < 2 ? { op: "txn", ...this.#txn(depth + 1) } : { op: "put", ...this.#put() };
      default:
        return { op: "put", ...this.#put() };
    }
  }

  #read(): RangeRequest {
    const chance = this.#chance;
    const bound = (): number => (chance.hit(0.1) ? this.#state.revision - chance.int(0, 20) : 0);
    return {
      ...this.#range(),
      revision: bound(),
      limit: chance.pick([0, 0, 1, 2]),
      sortTarget: chance.pick(["key", "version", "create", "mod", "value"]),
      sortOrder: chance.pick(["none", "ascend", "descend"]),
      keysOnly: chance.hit(0.1),
      countOnly: chance.hit(0.1),
      minModRevision: bound(),
      maxModRevision: bound(),
      minCreateRevision: bound(),
      maxCreateRevision: bound(),
    };
  }

  #authChange(): AuthChange {
    const chance = this.#chance;
    const name = chance.pick(USERS);
    const role = chance.pick(ROLES);
    switch (chance.int(0, 16)) {
      case 0:
      case 1:
      case 2:
        return { op: "enable" };
      case 3:
        return { op: "disable" };
      case 4:
      case 5:
        return { op: "userAdd", name, hash: chance.pick([HASH, null]) };
      case 6:
        return { op: chance.hit(0.2) ? "userDelete" : "roleAdd", name };
      case 7:
        return { op: "userPassword", name, hash: HASH };
      case 8:
      case 9:
      case 10:
        return { op: chance.hit(0.8) ? "userGrant" : "userRevoke", name, role };
      case 11:
        return { op: chance.hit(0.8) ? "roleAdd" : "roleDelete", name: role };
      case 12:
      case 13:
        return {
          op: "roleGrant",
          name: role,
          permission: {
            type: chance.pick(["read", "write", "readwrite"]),
            key: chance.pick([...KEYS, "" as Bytes]),
            end: chance.pick(ENDS),
          },
        };
      case 14:
        return { op: "roleRevoke", name: role, ...this.#range() };
      case 15:
        return { op: "token", name, token: `t${chance.int(0, 9)}`, hash: HASH };
      default:
        return { op: "tokenKey", key: { id: `k${chance.int(0, 9)}`, secret: "s".repeat(32) as Bytes }, first: chance.hit(0.5) };
    }
  }
}
