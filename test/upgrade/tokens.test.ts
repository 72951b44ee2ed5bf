/** Derived tokens of this build, at a store of the last release that revokes them only together with their parent. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { attenuate, revokeToken } from "../../client/all.ts";
import type { TestStore } from "../../testing/test-store.ts";
import { NEEDS_HISTORY, hasRelease, unpackRelease } from "../helpers/release.ts";

const RELEASE = "e37e182e";
const ORIGIN = "http://store.test";

test.skipIf(!hasRelease(RELEASE))(`${RELEASE} accepts a derived token, and refuses to revoke it (${NEEDS_HISTORY})`, async () => {
  const earlier: { TestStore: typeof TestStore } = await import(join(unpackRelease(RELEASE), "testing/test-store.ts"));
  await using store = await earlier.TestStore.start();
  const { fetch } = store.client().network;
  const body = JSON.stringify({ allow: ["kv:*:read"], ttl: "1h" });
  const response = await store.run(fetch(`${ORIGIN}/v1/tokens`, { method: "POST", body }));
  const token = await attenuate(((await response.json()) as { token: string }).token, {});
  await expect(store.run(revokeToken(ORIGIN, token, fetch))).rejects.toThrow("would also revoke its parent");
  expect(await store.run(store.client({ token }).q.kv.get("a"))).toBeNull();
});
