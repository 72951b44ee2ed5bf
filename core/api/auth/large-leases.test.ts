import { expect, test, vi } from "vitest";
import { LocalMember } from "../../../test/helpers/local-member.ts";
import { EMPTY, ascii } from "../../bytes/bytes.ts";
import { putOp, txnOf } from "../../recipes/requests.ts";
import type { AuthChange } from "../../store/auth/auth-change.ts";
import type { Operation } from "../../store/command.ts";
import { MemoryLeaseTable } from "../../store/lease/lease-table.ts";
import { AuthorisedMember } from "./authorised-member.ts";

const put = (key: string) => putOp(ascii(key), EMPTY, "7") as Extract<Operation, { op: "put" }>;

test("a lease with many keys is used without listing them, and only by those who may write all", async () => {
  const member = new LocalMember();
  await member.propose({ kind: "leaseGrant", id: "7", ttlSeconds: 60 });
  await member.propose({
    kind: "txn",
    ...txnOf(
      [],
      Array.from({ length: 2_000 }, (_, at) => put(`b${at}`)),
    ),
  });
  const changes: AuthChange[] = [
    { op: "userAdd", name: "root", hash: null },
    { op: "userGrant", name: "root", role: "root" },
    { op: "userAdd", name: "u", hash: null },
    { op: "roleAdd", name: "r" },
    { op: "roleGrant", name: "r", permission: { type: "write", key: ascii("b"), end: ascii("c") } },
    { op: "userGrant", name: "u", role: "r" },
    { op: "enable" },
  ];
  for (const change of changes) await member.propose({ kind: "auth", change });
  const [root, user] = ["root", "u"].map((name) => new AuthorisedMember(member, { user: name })) as [AuthorisedMember, AuthorisedMember];
  const uses = (): Promise<string[]> =>
    Promise.all(
      [
        user.propose({ ...put("b"), kind: "put" }),
        user.propose({ kind: "txn", ...txnOf([], [put("b"), put("bb")]) }),
        user.keepAlive("7"),
      ].map((used) =>
        used.then(
          () => "ok",
          (error: { reason: string }) => error.reason,
        ),
      ),
    );
  const listed = vi.spyOn(MemoryLeaseTable.prototype, "keys");
  expect(await uses()).toEqual(["ok", "ok", "ok"]);
  const listings = listed.mock.calls.filter(([, isSorted]) => isSorted === false).length; // checks of invariants sort them
  listed.mockRestore();
  expect(listings).toBe(0);

  for (const foreign of ["a", "c"]) {
    await root.propose({ ...put(foreign), kind: "put" });
    expect(await uses()).toEqual(Array(3).fill("permissionDenied"));
    await root.propose({ kind: "delete", key: ascii(foreign), end: EMPTY, prevKv: false });
    expect(await uses()).toEqual(["ok", "ok", "ok"]);
  }
});
