/**
 * Sign-in with name and password. Only a leader can issue a token. Until there is one, the page holds the credentials in memory and sends
 * them with each v1 request, because a member can verify them locally.
 */
import { decodeBase64, encodeBase64 } from "../../../core/bytes/base64.ts";
import { EMPTY } from "../../../core/bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../../../core/bytes/utf8.ts";
import { v3Write, isLeaderless, send } from "../../api.ts";
import { STORE } from "../../base.ts";
import { hasPassword, token } from "../../state.ts";
import { usePoll } from "../poll.ts";

const EVERY_MS = 3_000;
const PROBE_MS = 2_000;

/** @returns the token of a session, or Basic credentials @throws Error, QuorateError */
export async function logIn(name: string, password: string): Promise<string> {
  if (await hasLeader()) return tokenFor(name, password);
  const basic = `Basic ${encodeBase64(utf8Encode(`${name}:${password}`))}`;
  const { ok } = await fetch(`${STORE}/v1/incident?brief`, { headers: { authorization: basic } });
  if (!ok) throw new Error("Wrong user name or password.");
  isLeaderless.value = true; // the status poll needs credentials, so it has not detected this yet
  return basic;
}

async function tokenFor(name: string, password: string): Promise<string> {
  const { token: login } = await send<{ readonly token: string }>(v3Write("auth/authenticate", { name, password }));
  return (await send<{ readonly token: string }>({ method: "POST", path: "/v1/sessions", token: login, repeatable: true })).token;
}

/** The health check reports a missing leader immediately. Other errors surface in the token request. */
async function hasLeader(): Promise<boolean> {
  try {
    const reply = await fetch(`${STORE}/health`, { signal: AbortSignal.timeout(PROBE_MS) });
    return !(await reply.text()).includes("NO LEADER");
  } catch {
    return true;
  }
}

/** Gets a token as soon as there is a leader. */
export function useTokenLater(): void {
  const replace = async (): Promise<void> => {
    const basic = token.value;
    if (!hasPassword() || !(await hasLeader())) return;
    const text = utf8Decode(decodeBase64(basic.slice("Basic ".length)) ?? EMPTY);
    const colon = text.indexOf(":");
    const fresh = await tokenFor(text.slice(0, colon), text.slice(colon + 1));
    if (token.value === basic) token.value = fresh; // unless the user has signed out in the meantime
  };
  usePoll(replace, hasPassword() ? EVERY_MS : Infinity);
}
