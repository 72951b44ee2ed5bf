/** Enables authentication through the v3 JSON API, which Quorate and etcd share. */
import { rejects } from "node:assert/strict";
import { type Send, jsonSender } from "./load/json-sender.ts";
import { base64 } from "./load/requests.ts";

/** The name of the benchmark's user, and of its role. */
export const USER = "app";
/** The password of every user. */
export const PASSWORD = "password of the benchmark";

/**
 * @param grant gives the user's role its permissions
 * @throws AssertionError if the server still accepts a write without credentials
 */
export async function enableAuthentication(url: string, grant: (send: Send) => Promise<unknown>): Promise<void> {
  const send = jsonSender(url);
  for (const name of ["root", USER]) {
    await send("POST", "/v3/auth/user/add", { name, password: PASSWORD });
    await send("POST", "/v3/auth/role/add", { name });
    await send("POST", "/v3/auth/user/grant", { user: name, role: name });
  }
  await grant(send);
  const { origin, pathname } = new URL(url);
  await (pathname === "/" ? send : jsonSender(url, await secureDefaultStore(origin)))("POST", "/v3/auth/enable", {});
  await rejects(send("POST", "/v3/kv/put", { key: base64("key") }), /user name is empty/);
}

/** A namespace can have authentication only if the default store has. @returns the headers of its root */
async function secureDefaultStore(url: string): Promise<Record<string, string>> {
  await enableAuthentication(url, async () => {});
  const { token } = await jsonSender(url)<{ token: string }>("POST", "/v3/auth/authenticate", { name: "root", password: PASSWORD });
  return { authorization: token };
}

/** Lets the user read and write the keys with these prefixes. */
export async function grantPrefixes(send: Send, prefixes: readonly string[]): Promise<void> {
  for (const prefix of prefixes) {
    const perm = { permType: "READWRITE", key: base64(prefix), range_end: base64(`${prefix}~`) };
    await send("POST", "/v3/auth/role/grant", { name: USER, perm });
  }
}
