/// <reference lib="dom" />
/** A page of this build opens the database of the first release. */
import "fake-indexeddb/auto";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { describe, expect, test } from "vitest";
import { BrowserMember } from "../../../runtime-browser/browser-member.ts";
import { FIRST_RELEASE, NEEDS_HISTORY, hasRelease, unpackRelease } from "../../support/project/release.ts";

const URL = "http://localhost";

describe.skipIf(!hasRelease(FIRST_RELEASE))(`a database of the first release in a browser (${NEEDS_HISTORY})`, () => {
  test("opens intact", async () => {
    const path = join(unpackRelease(FIRST_RELEASE), "runtime-browser", "browser-member.ts");
    const old = (await import(/* @vite-ignore */ pathToFileURL(path).href)) as { readonly BrowserMember: typeof BrowserMember };
    const failures: Error[] = [];
    let before = { hash: 0, revision: 1 };
    const builds = [old.BrowserMember, BrowserMember, BrowserMember];
    for (const [at, build] of builds.entries()) {
      const member = await build.open({
        database: "upgraded",
        locks: { take: async () => () => {} },
        quotaBytes: 1e9,
        version: "1",
        onNotice: () => {},
        onFailed: (error) => void failures.push(error),
      });
      const { store } = member.replica;
      expect(store.revision).toBe(before.revision);
      // The hash covers the state-machine version, which this build raises.
      if (at > 1) expect(store.hash()).toBe(before.hash);
      for (let n = 0; n <= 20; n++) {
        const reply = await member.fetch(new Request(`${URL}/v1/kv/${at}-${n}?ttl=6000s`, { method: "PUT", body: `${n}` }));
        expect(reply.status).toBe(201);
        // The database contains both a snapshot and entries after it.
        if (n === 10) await member.replica.takeSnapshot();
      }
      for (let page = 0; page <= at; page++) {
        const reply = await member.fetch(new Request(`${URL}/v1/kv/${page}-20`));
        expect(await reply.text()).toBe("20");
      }
      before = { hash: store.hash(), revision: store.revision };
      await member.close();
    }
    expect(failures).toEqual([]);
  });
});
