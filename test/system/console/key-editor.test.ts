/** The rarer states of the page of a key, in a real browser. keys.ts has the common ones. */
import type { Browser, Page, Route } from "playwright-core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { chromiumProgram, launchChromium } from "../../support/programs/chromium.ts";
import { startQuorate } from "../../support/servers/start-quorate.ts";
import type { ServerProcess } from "../../support/servers/start-server.ts";
import { useContextPerTest } from "./test-context.ts";

const BINARY = Uint8Array.of(0, 254, 255);
const BINARY_IN_BASE64 = "AP7/";

describe.skipIf(chromiumProgram === undefined)("the page of a key", () => {
  let [server, browser, page] = [] as unknown as [ServerProcess, Browser, Page];
  beforeAll(async () => {
    server = await startQuorate({});
    browser = await launchChromium();
  });
  afterAll(async () => {
    await browser?.close();
    await server?.stop();
  });
  useContextPerTest(
    () => browser,
    async (context) => {
      page = await context.newPage();
    },
  );

  const put = (key: string, body: string | Uint8Array<ArrayBuffer>) => fetch(`${server.url}/v1/kv/${key}`, { method: "PUT", body });
  const valueOf = async (key: string): Promise<string> => (await fetch(`${server.url}/v1/kv/${key}`)).text();
  const open = (key: string) => page.goto(`${server.url}/console/keys/key/${key}`);
  const field = () => page.getByLabel("Value");
  const button = (name: string) => page.getByRole("button", { name, exact: true });
  const isRead = (route: Route): boolean => route.request().postData()!.includes('"op":"get"');
  const conflict = () => page.getByRole("alert").filter({ hasText: "While you were editing" });

  test("creates a key with an empty value", async () => {
    await open("empty");
    await field().waitFor();
    expect(await button("Download").or(button("Delete …")).count()).toBe(0);
    await button("Save").click();
    await button("Delete …").waitFor();
    expect((await fetch(`${server.url}/v1/kv/empty`)).status).toBe(200);
  });

  test("offers to create a key again that someone has deleted meanwhile, but no merge", async () => {
    await put("deleted", "old");
    await open("deleted");
    await field().fill("mine");
    await fetch(`${server.url}/v1/kv/deleted`, { method: "DELETE" });
    await conflict().getByText("this key was deleted by").waitFor();
    expect(await conflict().getByRole("button").allTextContents()).toEqual(["Use theirs", "Keep mine"]);
    await button("Keep mine").click();
    await button("Save").click();
    await page.getByText("Saved deleted.").waitFor();
    expect(await valueOf("deleted")).toBe("mine");
  });

  test.for([
    { binary: "mine", before: BINARY, theirs: "text" },
    { binary: "theirs", before: "text", theirs: BINARY },
  ])("offers no merge if $binary is binary, and keeps the conflict while the user types", async ({ binary, before, theirs }) => {
    await put(binary, before);
    await open(binary);
    await field().fill("AAAA");
    await put(binary, theirs);
    await conflict().waitFor();
    await field().fill("AAAB");
    await page.locator(".diff ins").getByText("AAAB").waitFor();
    expect(await conflict().getByRole("button").allTextContents()).toEqual(["Use theirs", "Keep mine"]);
  });

  test("shows a binary value as a dump until it is edited, and does not offer to format it", async () => {
    await put("dump", BINARY);
    await open("dump");
    const dump = page.getByText("Binary value, 3 bytes");
    await dump.waitFor();
    expect(await button("Format").count()).toBe(0);
    await field().fill("AAAA");
    await dump.waitFor({ state: "detached" });
    await button("Discard").click();
    await dump.waitFor();
  });

  test.for([
    { differs: "encoding", earlier: BINARY_IN_BASE64, now: BINARY },
    { differs: "breaks", earlier: "a\r\nb", now: "a\nb" },
  ])("restores a version that looks the same but for its $differs", async ({ differs, earlier, now }) => {
    await put(differs, earlier);
    await put(differs, now);
    await open(differs);
    await button("Show earlier versions").click();
    await page.locator('tr[data-version="1"]').getByRole("button", { name: "Restore" }).click();
    await button("Save").click();
    await page.getByText(`Saved ${differs}.`).waitFor();
    expect(await valueOf(differs)).toBe(earlier);
  });

  test("shows the saved value until it is read back, and bases what was typed meanwhile on it", async () => {
    await put("slow", "old");
    await open("slow");
    await field().fill("first");
    await page.route("**/v1/txn*", (route) => void (isRead(route) || route.continue())); // no read gets a response
    const saving = new Promise<Route>((resolve) => void page.route("**/v1/txn", resolve, { times: 1 }));
    await button("Save").click();
    const save = await saving;
    await field().fill("second");
    await save.continue();
    await page.locator(".diff del").getByText("first").waitFor();
    expect(await field().inputValue()).toBe("second");
    await button("Save").click();
    await button("Discard").waitFor({ state: "detached" });
    expect([await field().inputValue(), await valueOf("slow")]).toEqual(["second", "second"]);
  });

  test("asks before an earlier version replaces an edit", async () => {
    await put("asked", "first");
    await put("asked", "second");
    await open("asked");
    await field().fill("typed");
    await button("Show earlier versions").click();
    for (const [answer, text] of Object.entries({ Cancel: "typed", Restore: "first" })) {
      await button("Restore").click();
      await page.getByRole("dialog").getByRole("button", { name: answer }).click();
      await expect.poll(() => field().inputValue()).toBe(text);
    }
  });

  test("blames nobody for the end of a lease, or for a save whose reply was lost", async () => {
    await put("brief?ttl=1h", "old");
    await open("brief");
    await field().fill("saved");
    await page.route("**/v1/txn", (route) => route.fetch().then(() => route.abort()), { times: 1 });
    await button("Save").click();
    await button("Discard").waitFor({ state: "detached" });
    expect([await conflict().count(), await valueOf("brief")]).toEqual([0, "saved"]);
    await field().fill("typed");
    await put("brief?ttl=2s", "short");
    await conflict().getByText("ended with its time to live").waitFor();
    expect(await field().inputValue()).toBe("typed");
  });

  test("asks before a nested value of a configuration gets another type, also under the name ..", async () => {
    const url = `${server.url}/v1/config/app/%FF..`;
    await fetch(url, { method: "PUT", body: '{"db":{"port":5432}}' });
    await page.goto(`${server.url}/console/config/app`);
    await button("Edit").click();
    await page.getByLabel("New value").fill("db:\n  port:5433");
    await button("Publish …").click();
    await page.getByRole("dialog").getByText("an object with a string at db").waitFor();
    await button("Publish").click();
    await page.getByText("Published ...").waitFor();
    expect(await (await fetch(url)).json()).toEqual({ db: "port:5433" });
  });

  test("keeps what is typed while a value of a configuration is being published", async () => {
    const url = `${server.url}/v1/config/typing/size`;
    await fetch(url, { method: "PUT", body: "1" });
    await page.goto(`${server.url}/console/config/typing`);
    await button("Edit").click();
    const editor = page.getByRole("textbox", { name: "New value" });
    await editor.fill("2");
    await page.route("**/v1/config/typing/size", (route) => editor.fill("3").then(() => route.continue()), { times: 1 });
    await button("Publish").click();
    await page.getByText("Published size.").waitFor();
    expect(await editor.inputValue()).toBe("3");
    await button("Publish").click();
    await expect.poll(async () => (await fetch(url)).json()).toBe(3);

    await button("New value").click();
    const name = page.getByRole("textbox", { name: "Name", exact: true });
    await name.fill("first");
    await editor.fill("1");
    await page.route("**/v1/config/typing/first", (route) => name.fill("second").then(() => route.continue()), { times: 1 });
    await button("Publish").click();
    await page.getByText("Published first.").waitFor();
    expect(await name.inputValue()).toBe("second");
  });

  test("brings a deleted folder back beside its newer keys, and counts what it has done", async () => {
    for (const key of ["a", "b", "Übersicht", "brief?ttl=1h"]) await put(`store/${key}`, "old");
    await put("store/~spared", "old");
    await fetch(`${server.url}/v1/txn`, {
      method: "POST",
      body: JSON.stringify({
        success: [
          { op: "delete", from: "store/", to: "store/~" },
          { op: "delete", key: "store/Übersicht" },
        ],
      }),
    });
    for (const key of ["b", "new", "~spared"]) await put(`store/${key}`, "precious");
    await page.goto(`${server.url}/console/past/deleted/store`);
    await button("Bring its folder back …").first().click();
    await button("Bring back").click();
    await page.getByText("Brought back 2 keys. Kept 1 newer key. Left out 1 key with a time to live").waitFor();
    expect(await Promise.all(["a", "b", "new", "~spared"].map((key) => valueOf(`store/${key}`)))).toEqual([
      "old",
      "precious",
      "precious",
      "precious",
    ]);
    await page.goto(`${server.url}/console/keys/search/übersicht`);
    await page.getByRole("link", { name: "store/Übersicht" }).waitFor();
  });

  test("hides unsaved changes in read-only mode, and keeps them", async () => {
    await put("locked", "stored");
    await open("locked");
    await field().fill("unsaved");
    await page.getByLabel("Read-only").check();
    await expect.poll(() => field().inputValue()).toBe("stored");
    expect(await button("Format").count()).toBe(0);
    await page.getByLabel("Read-only").uncheck();
    await expect.poll(() => field().inputValue()).toBe("unsaved");
  });

  test("keeps the last value beside the error of a later read", async () => {
    await put("failing", "old");
    await open("failing");
    await field().waitFor();
    await page.route("**/v1/txn*", (route) =>
      route.fulfill({ status: 400, json: { status: 400, code: "bad_field", detail: "not today" } }),
    );
    await put("failing", "new");
    await page.locator("[data-editor] > .failure").getByText("not today").waitFor();
    expect(await field().inputValue()).toBe("old");
  });
});
