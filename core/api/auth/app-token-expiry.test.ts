/** The log warns before the token of an app expires. */
import { expect, test } from "vitest";
import { LocalMember } from "../../../test/helpers/local-member.ts";
import { localServices } from "../../../test/helpers/local-services.ts";
import { contextAs } from "../v1/jobs/job-context.ts";
import { APP_OWNER_ROLE, APP_USER } from "./app-namespace.ts";
import { TokenExpiryLog } from "./app-token-expiry.ts";
import { updateGenerations } from "./token-generations.ts";

const HOUR_MS = 3_600_000;

test("a token is logged once a day during its last 30 days, and at once when it has expired", async () => {
  const member = new LocalMember();
  await member.propose({ kind: "auth", change: { op: "userAdd", name: "root", hash: null } });
  await member.propose({ kind: "auth", change: { op: "roleAdd", name: APP_OWNER_ROLE } });
  await member.propose({ kind: "auth", change: { op: "userGrant", name: "root", role: APP_OWNER_ROLE } });
  const expiresAtMs = member.nowMs + 365 * 24 * HOUR_MS;
  await updateGenerations(contextAs(localServices(member), "root"), APP_USER, (before) => ({ ...before, expiresAtMs }));
  const lines: [hoursLeft: number, message: string][] = [];
  const onWarning = (message: string): void => void lines.push([(expiresAtMs - member.nowMs) / HOUR_MS, message]);
  const log = new TokenExpiryLog({ member, wallMs: () => member.nowMs, onWarning });
  for (; member.nowMs < expiresAtMs + 2 * HOUR_MS; member.advance(HOUR_MS)) log.check();
  expect(lines).toHaveLength(31);
  expect([lines[0], lines[30]]).toEqual([
    [30 * 24 - 1, expect.stringContaining("expires soon")],
    [0, expect.stringContaining("has expired")],
  ]);
});
