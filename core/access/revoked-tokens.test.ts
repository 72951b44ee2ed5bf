/** Who may change the revocation list, and how it grows on a full store. */
import { beforeEach, describe, expect, test } from "vitest";
import { LocalMember } from "../../test/support/members/local-member.ts";
import { localServices } from "../../test/support/members/local-services.ts";
import { type Bytes, EMPTY, ZERO, ascii } from "../bytes/bytes.ts";
import { deleteOp, extrasOp, keysUnder, oneKey, putOp, readOf, txnOf } from "../recipes/requests.ts";
import type { AuthChange } from "../store/auth/auth-change.ts";
import { type CommandBody, type KeyRange, type LeaseId, NO_LEASE } from "../store/command.ts";
import { REVOCATIONS_WHEN_FULL_MAX, REVOCATION_LIST, countRevocations } from "../store/revocation-list.ts";
import { TENANT_STATE_VERSION } from "../store/state-machine-version.ts";
import type { V2Command } from "../store/v2-tree/v2-command.ts";
import { Scope } from "../tokens/scope.ts";
import { contextAs } from "../leader/runner-context.ts";
import { AuthorisedMember } from "./authorised-member.ts";
import type { Caller } from "./caller.ts";
import { isRevoked, revokeToken } from "./revoked-tokens.ts";

const ENTRY = (REVOCATION_LIST.key + "t") as Bytes;
const ROOT: Caller = { user: "root" };
const ANN: Caller = { user: "ann" };
const ROOTS_TOKEN: Caller = { user: "root", scope: new Scope({ restrictions: [{ allow: ["kv:*:read,write"] }] }) };
const DENIED = { reason: "permissionDenied" };

let member: LocalMember;

async function start(rules: number): Promise<void> {
  member = new LocalMember(rules);
  const changes: AuthChange[] = [
    { op: "userAdd", name: "root", hash: null },
    { op: "userGrant", name: "root", role: "root" },
    { op: "userAdd", name: "ann", hash: null },
    { op: "roleAdd", name: "all" },
    { op: "roleGrant", name: "all", permission: { type: "readwrite", key: ZERO, end: ZERO } },
    { op: "userGrant", name: "ann", role: "all" },
    { op: "enable" },
  ];
  for (const change of changes) await member.propose({ kind: "auth", change });
}

const as = (caller: Caller, body: CommandBody): Promise<unknown> => new AuthorisedMember(member, caller).propose(body);
/** As from a member that had not applied the revocation when it checked the command. */
const unchecked = (body: CommandBody): Promise<unknown> =>
  member.propose(body, { auth: { user: "ann", revision: member.store.auth.revision } });

function revoke(id: string): Promise<void> {
  const services = localServices(member, { randomBytes: (count) => crypto.getRandomValues(new Uint8Array(count)) });
  return revokeToken(contextAs(services, "root"), { id }, member.nowMs / 1_000 + 3_600, member.nowMs, "root");
}

const remove = (range: KeyRange): CommandBody => ({ kind: "delete", ...range, prevKv: false });
const put = (key: Bytes, lease: LeaseId): CommandBody => ({
  kind: "put",
  key,
  value: EMPTY,
  lease,
  prevKv: false,
  ignoreValue: false,
  ignoreLease: false,
});

function v2(method: V2Command["method"], path: string, more: Partial<V2Command> = {}): CommandBody {
  const conditions = { ttlSeconds: null, refresh: false, prevValue: null, prevIndex: null, prevExist: null };
  return { kind: "v2", method, path: ascii(path), dir: false, recursive: false, value: EMPTY, ...conditions, ...more };
}

const UNDOING: Readonly<Record<string, (lease: LeaseId) => CommandBody>> = {
  "deleting the entry": () => remove(oneKey(ENTRY)),
  "deleting a prefix": () => remove(keysUnder(ascii("/"))),
  "deleting all keys": () => remove({ key: ZERO, end: ZERO }),
  "a nested transaction": () => ({ kind: "txn", ...txnOf([], [], [{ op: "txn", ...txnOf([], [deleteOp(oneKey(ENTRY))]) }]) }),
  "overwriting the entry": () => put(ENTRY, NO_LEASE),
  "deleting it with v2": () => v2("delete", ENTRY),
  "deleting a directory of v2": () => v2("delete", "/quorate", { recursive: true }),
  "a TTL on a directory of v2": () => v2("put", "/quorate/tokens", { dir: true, ttlSeconds: 1, prevExist: true }),
  "revoking its lease": (id) => ({ kind: "leaseRevoke", id, term: 0 }),
  "revoking its lease in a transaction": (id) => ({ kind: "txn", ...txnOf([], [extrasOp({ revokes: [id] })]) }),
  "attaching a key to its lease": (id) => put(ascii("mine"), id),
};

describe.each(Object.entries(UNDOING))("%s", (_, undo) => {
  const command = (): CommandBody => undo(member.store.range(readOf(oneKey(ENTRY))).kvs[0]!.lease);

  test("is refused for a user with access to all keys, and for an administrator's token, before it is proposed", async () => {
    await start(TENANT_STATE_VERSION - 1);
    await revoke("t");
    for (const caller of [ANN, ROOTS_TOKEN]) await expect(as(caller, command())).rejects.toMatchObject(DENIED);
    expect(isRevoked(member.store, { id: "t" })).toBe(true);
  });

  test("is refused when it is applied, but not for an administrator", async () => {
    await start(TENANT_STATE_VERSION);
    await revoke("t");
    await expect(unchecked(command())).rejects.toMatchObject(DENIED);
    await as(ROOT, command());
  });
});

test("log entries of earlier state-machine versions keep their meaning", async () => {
  await start(TENANT_STATE_VERSION - 1);
  await revoke("t");
  await unchecked(remove(oneKey(ENTRY)));
  expect(isRevoked(member.store, { id: "t" })).toBe(false);
  await as(ROOT, { kind: "alarm", action: "activate", alarm: { alarm: "nospace", memberId: "1" } });
  await expect(revoke("t")).rejects.toMatchObject({ reason: "noSpace" });
});

describe("in the current version", () => {
  beforeEach(() => start(TENANT_STATE_VERSION));

  test("a user may delete a range around an empty list, and write beside a list with entries", async () => {
    await as(ANN, remove({ key: ZERO, end: ZERO }));
    await expect(as(ROOTS_TOKEN, remove({ key: ZERO, end: ZERO }))).rejects.toMatchObject(DENIED);
    await revoke("t");
    await as(ANN, v2("post", "/"));
    await as(ANN, remove({ key: ascii("/"), end: REVOCATION_LIST.key }));
    await as(ANN, remove({ key: REVOCATION_LIST.end, end: ZERO }));
    expect(isRevoked(member.store, { id: "t" })).toBe(true);
  });

  test("a repeated revocation writes nothing, and the entry expires after the token", async () => {
    await revoke("t");
    const { appliedIndex } = member.status();
    await revoke("t");
    expect(member.status().appliedIndex).toBe(appliedIndex);
    member.advance(3_600_000);
    expect(isRevoked(member.store, { id: "t" })).toBe(true);
    member.advance(600_000);
    expect(isRevoked(member.store, { id: "t" })).toBe(false);
  });

  test("a full store accepts a limited number of small entries, and nothing beside them", async () => {
    const entries = Array.from({ length: REVOCATIONS_WHEN_FULL_MAX - 1 }, (_, n) => putOp((REVOCATION_LIST.key + n) as Bytes, EMPTY));
    await as(ROOT, { kind: "txn", ...txnOf([], entries) });
    await as(ROOT, { kind: "alarm", action: "activate", alarm: { alarm: "nospace", memberId: "1" } });
    const extras = { grants: [{ id: "7", ttlSeconds: 60 }] };
    for (const writes of [[putOp(ENTRY, ascii("x".repeat(1_000)), "7")], [putOp(ENTRY, EMPTY, "7"), putOp(ascii("a"), EMPTY)]])
      await expect(as(ROOT, { kind: "txn", ...txnOf([], writes), extras })).rejects.toMatchObject({ reason: "noSpace" });
    await revoke("last");
    await expect(revoke("one-more")).rejects.toMatchObject({ reason: "noSpace" });
    expect(countRevocations(member.store)).toBe(REVOCATIONS_WHEN_FULL_MAX);
  });
});
