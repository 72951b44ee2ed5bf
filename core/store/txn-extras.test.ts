import { describe, expect, test } from "vitest";
import { type Bytes, ascii } from "../bytes/bytes.ts";
import { createdAt, deleteOp, extrasOp, keysUnder, oneKey, putOp, txnOf } from "../recipes/requests.ts";
import type { AuthChange } from "./auth/auth-change.ts";
import type { Command, CommandBody, Compare, Operation, TxnExtras } from "./command.ts";
import { TXN_EXTRAS_STATE_VERSION } from "./state-machine-version.ts";
import { StateMachine } from "./state-machine.ts";

const [A, B, VALUE] = ["a", "b", "v"].map(ascii) as [Bytes, Bytes, Bytes];
const NEVER: Compare[] = [createdAt(A, 99)];
const SESSION = { client: "once request:1", sequence: 5 };

class Machine {
  readonly state = new StateMachine({ quotaBytes: 100_000_000 });
  #index = 0;

  constructor(rules = TXN_EXTRAS_STATE_VERSION) {
    this.apply({ kind: "rules", rules });
  }

  /** @returns "ok", or the reason of the refusal */
  apply(body: CommandBody, more: Partial<Command> = {}): string {
    const outcome = this.state.apply({ ...body, time: 1_000, ...more } as Command, { index: ++this.#index, term: 1 });
    return outcome.ok ? "ok" : outcome.error.reason;
  }

  txn(success: readonly Operation[], extras?: TxnExtras, compare: readonly Compare[] = []): string {
    return this.apply({ kind: "txn", ...txnOf(compare, success), extras });
  }

  putWithTtl(key: Bytes, id: string): string {
    return this.txn([putOp(key, VALUE, id)], { grants: [{ id, ttlSeconds: 60, isImplicit: true }] });
  }

  /** Each lease with its keys. */
  leases(): Record<string, readonly string[]> {
    this.state.check();
    return Object.fromEntries(this.state.leaseIds().map((id) => [id, this.state.lease(id)!.keys]));
  }
}

const granting = (id: string): TxnExtras => ({ grants: [{ id, ttlSeconds: 60 }] });

describe("leases in a transaction", () => {
  test("are granted before its writes and revoked after them, in one revision each", () => {
    const machine = new Machine();
    machine.txn([putOp(A, VALUE, "7"), putOp(B, VALUE, "7")], granting("7"));
    expect([machine.state.revision, machine.leases()]).toEqual([2, { 7: ["a", "b"] }]);
    machine.txn([deleteOp(oneKey(A))], { revokes: ["7", "7", "8"] });
    expect([machine.state.revision, machine.leases()]).toEqual([3, {}]);
  });

  test("do not change if a comparison fails, also that of an enclosing transaction", () => {
    const machine = new Machine();
    machine.txn([], granting("7"));
    machine.txn([], { ...granting("8"), revokes: ["7"] }, NEVER);
    machine.txn([extrasOp({ ...granting("9"), revokes: ["7"] })], undefined, NEVER);
    expect(machine.leases()).toEqual({ 7: [] });
  });

  test("refuse it without any change if they exist, are invalid, or would delete a key that it writes", () => {
    const machine = new Machine();
    machine.txn([putOp(A, VALUE, "7")], granting("7"));
    const reasons = [
      machine.txn([], granting("7"), NEVER),
      machine.txn([extrasOp(granting("8"))], granting("8")),
      machine.txn([], granting("0")),
      machine.txn([], { grants: [{ id: "8", ttlSeconds: 1e10 }] }),
      machine.txn([putOp(B, VALUE, "9")], granting("8")),
      machine.txn([putOp(B, VALUE, "7")], { revokes: ["7"] }),
      machine.txn([{ ...putOp(A, VALUE), ignoreLease: true } as Operation], { revokes: ["7"] }),
    ];
    expect(reasons.join()).toBe("leaseExists,leaseExists,leaseNotFound,leaseTtlTooLarge,leaseNotFound,duplicateKey,duplicateKey");
    expect([machine.state.revision, machine.leases()]).toEqual([2, { 7: ["a"] }]);
  });

  test("need the permission for their keys to be revoked", () => {
    const machine = new Machine();
    machine.txn([putOp(A, VALUE, "7")], granting("7"));
    const changes: AuthChange[] = [
      { op: "userAdd", name: "root", hash: null },
      { op: "userAdd", name: "guest", hash: null },
      { op: "roleAdd", name: "root" },
      { op: "userGrant", name: "root", role: "root" },
      { op: "enable" },
    ];
    for (const change of changes) expect(machine.apply({ kind: "auth", change })).toBe("ok");
    const revokeAs = (user: string): string =>
      machine.apply(
        { kind: "txn", ...txnOf([], [extrasOp({ revokes: ["7"] })]) },
        { auth: { user, revision: machine.state.auth.revision } },
      );
    expect([revokeAs("guest"), revokeAs("root")]).toEqual(["permissionDenied", "ok"]);
  });

  test("are not granted in a full store, or before their state-machine version", () => {
    const full = new Machine();
    full.apply({ kind: "alarm", action: "activate", alarm: { memberId: "1", alarm: "nospace" } });
    expect([full.txn([], granting("7")), new Machine(TXN_EXTRAS_STATE_VERSION - 1).txn([], granting("7"))]).toEqual([
      "noSpace",
      "unsupported",
    ]);
  });
});

describe("an implicit lease", () => {
  test("ends when its key is overwritten or deleted, and an ordinary one does not", () => {
    const machine = new Machine();
    machine.txn([putOp(A, VALUE, "6")], granting("6"));
    machine.putWithTtl(A, "7");
    machine.putWithTtl(A, "8");
    machine.putWithTtl(B, "9");
    expect(machine.leases()).toEqual({ 6: [], 8: ["a"], 9: ["b"] });
    machine.txn([putOp(A, VALUE), deleteOp(keysUnder(B))]);
    expect(machine.leases()).toEqual({ 6: [] });
  });

  test("stays while it has any key, also one that it gets in the deleting transaction", () => {
    const machine = new Machine();
    machine.putWithTtl(A, "7");
    machine.txn([putOp(A, B, "7")]);
    machine.txn([deleteOp(oneKey(A)), putOp(B, VALUE, "7")]);
    expect(machine.leases()).toEqual({ 7: ["b"] });
  });

  const directory = { kind: "v2", method: "delete", path: "/k", value: "", dir: true, recursive: true, refresh: false, ttlSeconds: null };
  test.each<[string, CommandBody]>([
    ["one range", { kind: "delete", ...keysUnder(ascii("/k/")), prevKv: false }],
    [
      "two ranges",
      {
        kind: "txn",
        ...txnOf(
          [],
          ["/k/0", "/k/1"].map((prefix) => deleteOp(keysUnder(ascii(prefix)))),
        ),
      },
    ],
    ["a directory of v2", { ...directory, prevValue: null, prevIndex: null, prevExist: null } as CommandBody],
  ])("ends when thousands of keys are deleted as %s", (_, deletion) => {
    const machine = new Machine();
    machine.putWithTtl(A, "1");
    for (let n = 0; n < 1_200; n++) machine.putWithTtl(ascii(`/k/${n % 2}-${n}`), String(10 + n));
    expect([machine.apply(deletion), machine.leases()]).toEqual(["ok", { 1: ["a"] }]);
  });

  test("is still implicit after a checkpoint and a snapshot", async () => {
    const [machine, copy] = [new Machine(), new Machine()];
    machine.putWithTtl(A, "7");
    machine.apply({ kind: "leaseCheckpoint", remainingMs: [["7", 5_000]], term: 1 });
    const frozen = machine.state.freeze({ clusterId: "1", index: 1, term: 1 });
    async function* chunks(): AsyncGenerator<Uint8Array> {
      yield* frozen.chunks();
    }
    await copy.state.restore(chunks());
    frozen.release();
    expect(copy.leases()).toEqual({ 7: ["a"] });
    copy.txn([deleteOp(oneKey(A))]);
    expect(copy.leases()).toEqual({});
  });
});

describe("a record in a transaction", () => {
  const records = [{ session: SESSION, text: ascii("note") }];

  test("is stored with the revision only on success, and then refuses the transaction whatever it compares", () => {
    const machine = new Machine();
    machine.txn([putOp(A, VALUE)], { records }, NEVER);
    expect(machine.state.recorded(SESSION)).toBeUndefined();
    machine.txn([putOp(A, VALUE)], { records });
    expect(machine.state.recorded(SESSION)).toEqual({ ok: true, revision: 2, result: { op: "request", state: "finished", text: "note" } });
    const again = [machine.txn([putOp(A, VALUE)], { records }), machine.txn([extrasOp({ records })], undefined, NEVER)];
    expect([again, machine.state.revision]).toEqual([["requestRepeated", "requestRepeated"], 2]);
  });

  test("replaces a claim only if it says so", () => {
    const machine = new Machine();
    machine.apply({ kind: "request", action: "claim", text: ascii("claim") }, { session: SESSION });
    expect([machine.txn([], { records }), machine.txn([], { records: [{ ...records[0]!, replaces: true }] })]).toEqual([
      "requestRepeated",
      "ok",
    ]);
    expect(machine.state.recorded(SESSION)).toMatchObject({ result: { state: "finished", text: "note" } });
  });

  test("may not occur twice", () => {
    expect(new Machine().txn([extrasOp({ records })], { records })).toBe("requestRepeated");
  });
});
