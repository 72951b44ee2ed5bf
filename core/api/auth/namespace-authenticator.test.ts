/** The access that administrators of the default store have to the namespace of an app. */
import { expect, test } from "vitest";
import { localAuthenticator } from "../../../test/helpers/local-authenticator.ts";
import { LocalMember } from "../../../test/helpers/local-member.ts";
import { APP_OWNER_ROLE } from "./app-namespace.ts";
import { AuthorisedMember } from "./authorised-member.ts";
import { NamespaceAuthenticator } from "./namespace-authenticator.ts";

test("an open request loses its access to an app when its user is no longer an administrator", async () => {
  const [main, shop] = [new LocalMember(), new LocalMember()];
  await shop.propose({ kind: "auth", change: { op: "roleAdd", name: APP_OWNER_ROLE } });
  for (const member of [main, shop]) {
    for (const name of ["root", "ann"]) {
      await member.propose({ kind: "auth", change: { op: "userAdd", name, hash: "plain:pw" } });
      await member.propose({ kind: "auth", change: { op: "userGrant", name, role: "root" } });
    }
  }
  await shop.propose({ kind: "auth", change: { op: "userGrant", name: "root", role: APP_OWNER_ROLE } });
  for (const member of [main, shop]) await member.propose({ kind: "auth", change: { op: "enable" } });
  const authenticator = new NamespaceAuthenticator({
    member: shop,
    main: { member: main, authenticator: localAuthenticator(main) },
    passwords: { hash: () => expect.unreachable(), matches: () => expect.unreachable() },
    randomToken: () => "t",
    monotonicMs: () => 0,
    wallMs: () => 0,
  });
  const caller = await authenticator.basicCaller({ header: () => `Basic ${btoa("ann:pw")}` });
  expect([caller.user, caller.isCurrent?.()]).toEqual(["root", true]);
  await new AuthorisedMember(main, { user: "root" }).propose({ kind: "auth", change: { op: "userRevoke", name: "ann", role: "root" } });
  expect(caller.isCurrent?.()).toBe(false);
});
