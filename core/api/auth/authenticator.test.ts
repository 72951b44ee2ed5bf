import { expect, test } from "vitest";
import { gate } from "../../../test/helpers/gate.ts";
import { localAuthenticator } from "../../../test/helpers/local-authenticator.ts";
import { LocalMember } from "../../../test/helpers/local-member.ts";
import type { Credentials } from "../http/exchange.ts";
import { Authenticator } from "./authenticator.ts";
import { PASSWORDS_WAITING_MAX } from "./password-checks.ts";

const basic = (text: string): string => `Basic ${Buffer.from(text).toString("base64")}`;

test("accepts names and passwords in requests exactly like Go", async () => {
  const member = new LocalMember();
  for (const [name, hash] of [
    ["root", "plain:pw"],
    ["ü", "plain:pä:ß"],
  ] as const) {
    await member.propose({ kind: "auth", change: { op: "userAdd", name, hash } });
  }
  const authenticator = localAuthenticator(member);
  const asked = async (header: string) => (await authenticator.basicCaller({ header: () => header })).user;
  for (const header of [basic("root:pw"), basic("root:pw").replace("Basic", "bASIC")]) expect(await asked(header)).toBe("root");
  expect(await asked(basic("ü:pä:ß"))).toBe("ü");
  const none = ["", "Basic", "Basic a", "Basic !!!", "Bearer x", basic(""), basic(":"), basic("root"), basic("root:"), basic("rootp")];
  for (const header of [...none, basic("root:no"), basic("nobody:pw"), basic("root:pw").replaceAll("=", "")]) {
    expect([header, await asked(header)]).toEqual([header, ""]);
  }
});

test("an unknown user takes as long as the administrator", async () => {
  const member = new LocalMember();
  for (const [name, hash] of [
    ["root", "slow"],
    ["ann", "quick"],
  ] as const) {
    await member.propose({ kind: "auth", change: { op: "userAdd", name, hash } });
  }
  const checked: string[] = [];
  const passwords = {
    hash: () => Promise.resolve("quick"),
    matches: (_: string, hash: string) => {
      checked.push(hash);
      return Promise.resolve(true);
    },
  };
  const authenticator = new Authenticator({ member, passwords, randomToken: () => "t", monotonicMs: () => 0, wallMs: () => 0 });
  const callerOf = async (user: string) => (await authenticator.basicCaller({ header: () => basic(`${user}:x`) })).user;
  expect([await callerOf("ann"), await callerOf("nobody"), checked]).toEqual(["ann", "", ["quick", "slow"]]);
});

/** An authenticator whose checks of passwords are noted, and end when the test says so. */
async function slowAuthenticator() {
  const member = new LocalMember();
  await member.propose({ kind: "auth", change: { op: "userAdd", name: "root", hash: "pw" } });
  const checked: string[] = [];
  const { promise, resolve } = gate();
  const passwords = {
    hash: () => Promise.resolve("none"),
    matches: (password: string, hash: string) => (checked.push(password), promise.then(() => password === hash)),
  };
  const authenticator = new Authenticator({ member, passwords, randomToken: () => "t", monotonicMs: () => 0, wallMs: () => 0 });
  const ask = (password: string, more: Partial<Credentials> = {}): Promise<string | null> =>
    authenticator.basicCaller({ header: () => basic(`root:${password}`), ...more }).then(
      ({ user }) => user,
      (error: { reason: string }) => error.reason,
    );
  return { ask, checked, finish: resolve };
}

test("an address that guesses passwords keeps no other out, and is told when it has too many", async () => {
  const { ask, checked, finish } = await slowAuthenticator();
  const guesses = Array.from({ length: PASSWORDS_WAITING_MAX + 3 }, (_, n) => ask("guess", { source: { from: `10.0.0.1:${n}` } }));
  const other = ask("pw", { source: { from: "10.0.0.2:1" } });
  finish();
  expect([await other, (await Promise.all(guesses)).slice(-2)]).toEqual(["root", ["", "tooManyRequests"]]);
  expect(checked.indexOf("pw")).toBe(3);
});

test("a password that waits is not checked if its client is gone, or if it was just checked for another", async () => {
  const { ask, checked, finish } = await slowAuthenticator();
  const all = [ask("pw"), ask("pw"), ask("gone", { isGone: () => true }), ask("pw"), ask("pw"), ask("wrong")];
  finish();
  expect(await Promise.all(all)).toEqual(["root", "root", "waitCanceled", "root", "root", ""]);
  expect(checked).toEqual(["pw", "pw", "wrong"]);
});

test("the password of a client that has probably left is checked last", async () => {
  const { ask, checked, finish } = await slowAuthenticator();
  const all = [ask("a"), ask("b"), ask("pw", { hasLeft: () => true }), ask("c"), ask("d"), ask("e")];
  finish();
  expect([(await Promise.all(all))[2], checked]).toEqual(["root", ["a", "b", "c", "d", "e", "pw"]]);
});
