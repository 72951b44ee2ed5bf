/**
 * Random logs of everything that members write: keys, transactions, leases, v2 nodes, counters, rate limits, users and roles, sessions,
 * alarms and compactions. There are few names, so that commands meet what earlier ones have left, and many are refused.
 */
import type { Bytes } from "../../../core/bytes/bytes.ts";
import type { AuthChange } from "../../../core/store/auth/auth-change.ts";
import type {
  AppendRequest,
  Compare,
  Operation,
  OwnCommand,
  PutRequest,
  RangeRequest,
  StoreCommand,
  TxnRequest,
} from "../../../core/store/command.ts";
import { SESSION_IDLE_MS_MAX } from "../../../core/store/sessions.ts";
import { COUNTER_STATE_VERSION } from "../../../core/store/state-machine-version.ts";
import type { StateMachine } from "../../../core/store/state-machine.ts";
import { SeededRandom } from "./seeded-random.ts";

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
const COUNTERS = ["/quorate/counters/c", "/quorate/counters/c/1", "a"] as Bytes[];
const SUBJECTS = ["a/1", "a/2", "a/3", "b/1"].map((name) => `/quorate/limits/${name}` as Bytes);
const RULE_KEY = "/quorate/limits/a/.rule" as Bytes;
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
  readonly #rng: SeededRandom;
  readonly #state: Pick<StateMachine, "revision" | "leaseTable" | "auth" | "clockMs" | "rules">;
  #index = 0;
  #term = 1;
  #time = 1_700_000_000_000;
  #marked = { index: 0, hash: 0 };
  /** Commands that come first: in half of the logs, users and roles are there from the start. */
  readonly #first: AuthChange[];

  /** @param state the state so far, so that the log can refer to existing leases, revisions and users */
  constructor(seed: number, state: Pick<StateMachine, "revision" | "leaseTable" | "auth" | "clockMs" | "rules">) {
    this.#rng = new SeededRandom(seed, "log");
    this.#state = state;
    this.#first = this.#rng.hit(0.5) ? SECURED.slice() : [];
  }

  next(): LogEntry {
    const rng = this.#rng;
    if (rng.hit(0.01)) this.#term++;
    // The clock of a new leader may be behind, and now and then nothing happens for longer than sessions last.
    this.#time += rng.hit(0.01) ? SESSION_IDLE_MS_MAX : rng.int(-20, 2_000);
    const first = this.#first.shift();
    const body: StoreCommand = first === undefined ? this.#body() : { kind: "auth", change: first };
    const session = rng.hit(0.15) ? { session: { client: rng.pick(CLIENTS), sequence: rng.int(1, 4) } } : {};
    const revision = Math.max(0, this.#state.auth.revision - (rng.hit(0.05) ? 1 : 0));
    const auth = rng.hit(0.8) ? { auth: { user: rng.hit(0.5) ? "root" : rng.pick(USERS), revision } } : {};
    return { command: { ...body, time: this.#time, ...session, ...auth } as OwnCommand, index: ++this.#index, term: this.#term };
  }

  /** Takes note of the result of a `hashMark`, which the next `hashVerify` repeats. */
  marked(index: number, hash: number): void {
    this.#marked = { index, hash };
  }

  #body(): StoreCommand {
    const rng = this.#rng;
    if (this.#state.rules >= COUNTER_STATE_VERSION && rng.hit(0.4)) return this.#counterCommand();
    const term = rng.pick([0, this.#term, this.#term, this.#term - 1]);
    const kind = rng.pick([
      ...["put", "put", "put", "put", "append", "delete", "txn", "txn", "txn", "txn", "v2", "v2", "v2", "v2", "v2", "v2"],
      ...["leaseGrant", "leaseGrant", "leaseRevoke", "leaseCheckpoint", "compact", "auth", "auth", "auth", "alarm", "alarm"],
      ...["hashMark", "hashVerify"],
    ]) as Exclude<StoreCommand["kind"], "raise" | "rules" | "request" | "namespaceChange" | "add" | "take" | "expireSubjects">;
    switch (kind) {
      case "put":
        return { kind, ...this.#put() };
      case "append":
        return { kind, ...this.#append() };
      case "delete":
        return { kind, ...this.#range(), prevKv: rng.hit(0.5) };
      case "txn":
        return { kind, ...this.#txn(0) };
      case "compact":
        return { kind, revision: this.#state.revision - rng.int(-1, 60) };
      case "leaseGrant":
        return { kind, id: rng.pick(LEASES), ttlSeconds: rng.pick([1, 60, 900, 9_000_000_001]) };
      case "leaseRevoke":
        return { kind, id: this.#lease(), term };
      case "leaseCheckpoint":
        return { kind, remainingMs: [1, 2].map(() => [this.#lease(), rng.pick([0, 1_234, 60_000, 900_000])] as const), term };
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
          method: rng.pick(["put", "put", "put", "post", "delete"]),
          path: rng.pick(PATHS),
          dir: rng.hit(0.2),
          recursive: rng.hit(0.3),
          value: rng.pick(VALUES),
          ttlSeconds: rng.pick([null, null, -1, 0, 10, 5_000]),
          refresh: rng.hit(0.1),
          prevValue: rng.hit(0.1) ? rng.pick(VALUES) : null,
          prevIndex: rng.hit(0.1) ? this.#state.revision - rng.int(0, 5) : null,
          prevExist: rng.hit(0.2) ? rng.hit(0.5) : null,
        };
    }
  }

  #counterCommand(): StoreCommand {
    const rng = this.#rng;
    const limit = rng.pick([1, 7, 999_999_937]);
    const rate = { limit, perMs: rng.pick([1_000, 60_000, 2_592_000_000]), burst: rng.pick([3, limit]) };
    const plain = { lease: "0", prevKv: false, ignoreValue: false, ignoreLease: false };
    const record = {
      op: "put",
      ...plain,
      key: "record" as Bytes,
      value: "digest" as Bytes,
      lease: rng.pick(LEASES),
      ...this.#typed(),
    } as const;
    const conditions = rng.hit(0.2) ? { conditions: { compare: [this.#compare()], success: [record], failure: [] } } : {};
    const [n, bound] = [rng.int(1, 4), () => rng.pick([null, null, "0", "9"])];
    switch (rng.int(0, 11)) {
      case 0:
        return { kind: "expireSubjects" };
      case 1:
        return { kind: "put", ...plain, key: RULE_KEY, value: JSON.stringify({ limit, per: rate.perMs, burst: rate.burst }) as Bytes };
      case 2:
        return { kind: "delete", key: rng.pick([...SUBJECTS, RULE_KEY]), end: rng.pick(["" as Bytes, SUBJECTS[2]!]), prevKv: false };
      case 3:
      case 4:
        return { kind: "add", key: rng.pick(COUNTERS), amount: String(rng.int(-5, 5)), min: bound(), max: bound(), ...conditions };
      default: {
        const rule = { rate: rng.hit(0.4) ? null : rate, mayOverride: rng.hit(0.8) };
        return { kind: "take", key: rng.pick(SUBJECTS), n, reserve: n * rng.int(1, 2), ...rule, ...conditions };
      }
    }
  }

  #alarm(): Pick<Extract<StoreCommand, { kind: "alarm" }>, "action" | "alarm"> {
    const rng = this.#rng;
    const memberId = rng.pick(MEMBERS);
    if (rng.hit(0.7)) return { action: "deactivate", alarm: { memberId, alarm: rng.pick(["nospace", "corrupt"]) } };
    // Little else is applied while the state is considered corrupt.
    return { action: "activate", alarm: { memberId, alarm: rng.hit(0.1) ? "corrupt" : "nospace" } };
  }

  /** A lease that exists if there is one, also that of a v2 node. */
  #lease(): string {
    const all = [...this.#state.leaseTable.all()].map(({ id }) => id);
    const own = all.filter((id) => OWN_LEASES.test(id));
    return this.#rng.pick(own.length > 0 && this.#rng.hit(0.5) ? own : [...all, ...LEASES]);
  }

  #range(): { readonly key: Bytes; readonly end: Bytes } {
    return { key: this.#rng.pick(KEYS), end: this.#rng.pick(ENDS) };
  }

  #typed(): { readonly contentType?: Bytes } {
    return this.#rng.hit(0.1) ? { contentType: this.#rng.pick(TYPES) } : {};
  }

  #put(): PutRequest {
    const rng = this.#rng;
    const flags = { prevKv: rng.hit(0.3), ignoreValue: rng.hit(0.1), ignoreLease: rng.hit(0.1) };
    return { key: rng.pick(KEYS), value: rng.pick(VALUES), lease: rng.pick(LEASES), ...flags, ...this.#typed() };
  }

  #append(): AppendRequest {
    const rng = this.#rng;
    const suffix = rng.pick(["", "~g"]) as Bytes;
    return { prefix: rng.pick(KEYS), suffix, value: rng.pick(VALUES), lease: rng.pick(LEASES), ...this.#typed() };
  }

  #txn(depth: number): TxnRequest {
    const some = <T>(max: number, draw: () => T): T[] => Array.from({ length: this.#rng.int(0, max) }, draw);
    return {
      compare: some(2, () => this.#compare()),
      success: some(4, () => this.#operation(depth)),
      failure: some(3, () => this.#operation(depth)),
    };
  }

  #compare(): Compare {
    const rng = this.#rng;
    const target = rng.pick(["version", "create", "mod", "value", "lease", null] as const);
    const value = target === "value" ? rng.pick(VALUES) : target === "lease" ? (rng.pick(LEASES) as Bytes) : rng.int(0, 3);
    return { ...this.#range(), target, operator: rng.pick(["equal", "greater", "less", "notEqual", null]), value };
  }

  #operation(depth: number): Operation {
    switch (this.#rng.pick(["put", "put", "put", "append", "delete", "range", "txn"])) {
      case "append":
        return { op: "append", ...this.#append() };
      case "delete":
        return { op: "delete", ...this.#range(), prevKv: this.#rng.hit(0.5) };
      case "range":
        return { op: "range", ...this.#read() };
      case "txn":
        return depth < 2 ? { op: "txn", ...this.#txn(depth + 1) } : { op: "put", ...this.#put() };
      default:
        return { op: "put", ...this.#put() };
    }
  }

  #read(): RangeRequest {
    const rng = this.#rng;
    const bound = (): number => (rng.hit(0.1) ? this.#state.revision - rng.int(0, 20) : 0);
    return {
      ...this.#range(),
      revision: bound(),
      limit: rng.pick([0, 0, 1, 2]),
      sortTarget: rng.pick(["key", "version", "create", "mod", "value"]),
      sortOrder: rng.pick(["none", "ascend", "descend"]),
      keysOnly: rng.hit(0.1),
      countOnly: rng.hit(0.1),
      minModRevision: bound(),
      maxModRevision: bound(),
      minCreateRevision: bound(),
      maxCreateRevision: bound(),
    };
  }

  #authChange(): AuthChange {
    const rng = this.#rng;
    const name = rng.pick(USERS);
    const role = rng.pick(ROLES);
    switch (rng.int(0, 16)) {
      case 0:
      case 1:
      case 2:
        return { op: "enable" };
      case 3:
        return { op: "disable" };
      case 4:
      case 5:
        return { op: "userAdd", name, hash: rng.pick([HASH, null]) };
      case 6:
        return { op: rng.hit(0.2) ? "userDelete" : "roleAdd", name };
      case 7:
        return { op: "userPassword", name, hash: HASH };
      case 8:
      case 9:
      case 10:
        return { op: rng.hit(0.8) ? "userGrant" : "userRevoke", name, role };
      case 11:
        return { op: rng.hit(0.8) ? "roleAdd" : "roleDelete", name: role };
      case 12:
      case 13:
        return {
          op: "roleGrant",
          name: role,
          permission: {
            type: rng.pick(["read", "write", "readwrite"]),
            key: rng.pick([...KEYS, "" as Bytes]),
            end: rng.pick(ENDS),
          },
        };
      case 14:
        return { op: "roleRevoke", name: role, ...this.#range() };
      case 15:
        return { op: "token", name, token: `t${rng.int(0, 9)}`, hash: HASH };
      default:
        return { op: "tokenKey", key: { id: `k${rng.int(0, 9)}`, secret: "s".repeat(32) as Bytes }, first: rng.hit(0.5) };
    }
  }
}
