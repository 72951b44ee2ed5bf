/** Keys and leases in the console. */
import { describe, expect, test } from "vitest";
import type { ConsoleLab } from "./lab.ts";

export function keysSuite(lab: () => ConsoleLab): void {
  describe("keys", () => {
    test("are shown as folders and as a list, page by page, and updated immediately", async () => {
      const { page } = lab();
      for (let n = 0; n < 120; n++) await lab().put(`app/many/${String(n).padStart(3, "0")}`, `${n}`);
      await lab().put("app/config", '{"a":1}');
      await lab().put("/slashed/key", "1");
      await lab().open("keys/tree/");
      await page.getByRole("link", { name: "app/", exact: true }).click();
      await page.getByRole("link", { name: "many/", exact: true }).waitFor();
      expect(await page.evaluate(() => document.activeElement?.id)).toBe("main"); // the focus moves to the new page
      await page.locator('tr[data-key="app/config"]').waitFor();
      expect(await page.locator("tbody tr").count()).toBe(2);
      await lab().put("app/new", "1");
      await page.locator('tr[data-key="app/new"]').waitFor();
      await page.getByRole("link", { name: "List", exact: true }).click();
      await page.locator('tr[data-key="app/many/000"]').waitFor();
      expect(await page.locator("tbody tr").count()).toBe(100);
      await lab().button("Next").click();
      await page.locator('tr[data-key="app/new"]').waitFor();
      expect(await page.locator("tbody tr").count()).toBe(22);
      await page.locator('tr[data-key="app/new"]').getByRole("link").click();
      await page.getByLabel("Value").waitFor();
      await page.goBack(); // to the same page of the list, not to the first one
      await page.locator('tr[data-key="app/new"]').waitFor();
      await page.reload();
      await page.locator('tr[data-key="app/new"]').waitFor();
      await lab().button("Previous").click();
      await page.locator('tr[data-key="app/config"]').waitFor();
      await lab().open("keys/tree/");
      await page.getByRole("link", { name: "/slashed/", exact: true }).waitFor();
      await page.locator('tr[data-folder="app/"]').getByText("122 keys").waitFor();
    });

    test("are shown even if changes are more frequent than responses", async () => {
      const { page } = lab();
      await lab().put("often/written", "0");
      await page.route("**/v3/kv/range", async (route) => {
        await new Promise((resolve) => setTimeout(resolve, 500));
        await route.continue().catch(() => undefined); // the request was aborted
      });
      const row = page.locator('tr[data-key="often/written"]');
      const version = row.locator("td.number").first();
      await lab().whileWriting("often/written", async () => {
        await lab().open("keys/tree/often%2F");
        await row.waitFor();
      });
      await page.unroute("**/v3/kv/range");
      const { kvs } = (await lab().v3("kv/range", { key: btoa("often/written") })) as { kvs: { version: string }[] };
      await version.getByText(kvs[0]!.version, { exact: true }).waitFor();
    });

    test("have their values shown, however slow the connection is", async () => {
      const { page } = lab();
      await lab().put("slow/line", "here at last");
      await page.route("**/v1/txn", async (route) => {
        await new Promise((resolve) => setTimeout(resolve, 1_500));
        await route.continue().catch(() => undefined); // the request was aborted
      });
      await lab().open("keys/key/slow%2Fline");
      await page.getByLabel("Value").waitFor();
      expect(await page.getByLabel("Value").inputValue()).toBe("here at last");
    });

    test("can be opened from any page by their prefix", async () => {
      const { page } = lab();
      await lab().put("goal/deep/one", "1");
      await lab().open("services");
      await page.getByRole("heading", { name: "Services" }).waitFor();
      await page.keyboard.press("Control+k");
      await page.keyboard.type("goal");
      await page.getByRole("option", { name: "goal/", exact: true }).waitFor();
      await page.keyboard.type("/deep/");
      await page.getByRole("option", { name: "goal/deep/one" }).waitFor();
      await page.keyboard.press("ArrowDown");
      await page.keyboard.press("ArrowUp");
      await page.keyboard.press("Enter");
      await page.getByLabel("Value").waitFor();
      expect(page.url()).toContain("/console/keys/key/goal%2Fdeep%2Fone");
    });

    test("are searched with the keyboard, optionally with their values", async () => {
      const { page } = lab();
      await lab().put("needle/a", "x");
      await lab().put("hay", "a Needle in it");
      await lab().open("keys/tree/");
      await page.locator('tr[data-key="hay"]').waitFor();
      await page.keyboard.press("/");
      await page.getByRole("searchbox").waitFor();
      await page.keyboard.press("/");
      await page.keyboard.type("needle");
      await page.keyboard.press("Enter");
      await page.locator('tr[data-key="needle/a"]').waitFor();
      expect(await page.locator('tr[data-key="hay"]').count()).toBe(0);
      await page.getByLabel("Search values too").check();
      await page.locator('tr[data-key="hay"] mark').getByText("Needle").waitFor();
      expect(page.url()).toContain("/console/keys/search/needle");
    });

    test("a key is edited with a preview of the changes, and does not overwrite a concurrent change", async () => {
      const { page } = lab();
      await lab().put("edit/me", '{"a":1}');
      await lab().open("keys/key/edit%2Fme");
      const value = page.getByLabel("Value");
      await value.fill('{"a":2,"b":[], "large":12345678901234567890}');
      await lab().button("Format").click();
      expect(await page.locator(".diff del").textContent()).toContain('- {"a":1}');
      expect(await page.locator(".diff ins").nth(1).textContent()).toContain('+   "a": 2');
      await lab().button("Save").click();
      await page.getByText("Saved edit/me.").waitFor();
      expect(await lab().valueOf("edit/me")).toBe('{\n  "a": 2,\n  "b": [],\n  "large": 12345678901234567890\n}');

      await value.fill("mine");
      expect(await page.getByText("While you were editing").count()).toBe(0); // the change was saved here
      await lab().put("edit/me", "theirs");
      await page.getByText("this key was changed").waitFor();
      expect(await lab().button("Save").isDisabled()).toBe(true);
      expect(await page.locator(".diff del").allTextContents()).toEqual(["- theirs\n"]);
      await lab().button("Keep mine").click();
      await lab().button("Save").click();
      await page.waitForFunction(() => document.querySelector("textarea")?.value === "mine" && document.querySelector(".diff") === null);
      expect(await lab().valueOf("edit/me")).toBe("mine");

      await lab().button("Show earlier versions").click();
      await page.getByText("The key was created at revision").waitFor();
      await lab().button("Restore", page.locator('tr[data-version="1"]')).click();
      await lab().button("Save").click();
      await page.waitForFunction(() => document.querySelector(".diff") === null);
      expect(await lab().valueOf("edit/me")).toBe('{"a":1}');
    });

    test("unsaved changes survive navigation, and closing the tab asks for confirmation", async () => {
      const { page } = lab();
      await lab().put("edit/draft", "old");
      await lab().open("keys/key/edit%2Fdraft");
      await page.getByLabel("Value").fill("half a thought");
      await page.getByRole("link", { name: "Services" }).click();
      await page.getByRole("heading", { name: "Services" }).waitFor();
      const asked = page.waitForEvent("dialog");
      await page.close({ runBeforeUnload: true });
      const dialog = await asked;
      expect(dialog.type()).toBe("beforeunload");
      await dialog.dismiss();
      await page.getByRole("navigation", { name: "Unsaved changes" }).getByRole("link", { name: "edit/draft" }).click();
      expect(await page.getByLabel("Value").inputValue()).toBe("half a thought");
      await page.keyboard.press("Control+s"); // outside the editor, this is the browser's own shortcut
      await page.getByLabel("Value").press("Control+s");
      await page.getByText("Saved edit/draft.").waitFor();
      expect(await lab().valueOf("edit/draft")).toBe("half a thought");
      await page.getByRole("navigation", { name: "Unsaved changes" }).waitFor({ state: "detached" });
    });

    test("earlier versions are restored correctly if text and binary values alternate", async () => {
      const { page } = lab();
      await lab().put("edit/mixed", "text");
      await lab().put("edit/mixed", Uint8Array.of(0, 254, 255));
      await lab().open("keys/key/edit%2Fmixed");
      const restore = async (version: string): Promise<void> => {
        await lab()
          .button("Restore", page.locator(`tr[data-version="${version}"]`))
          .click();
        await lab().button("Save").click();
        await page.locator(".diff").waitFor({ state: "detached" });
      };
      await lab().button("Show earlier versions").click();
      await restore("1");
      expect(await lab().valueOf("edit/mixed")).toBe("text");
      await page.getByLabel("Value", { exact: true }).waitFor();
      await restore("2");
      const { kvs } = (await lab().v3("kv/range", { key: btoa("edit/mixed") })) as { kvs: { value: string }[] };
      expect(kvs[0]!.value).toBe("AP7/");
    });

    test("YAML is formatted with its comments, and syntax errors are reported", async () => {
      const { page } = lab();
      await lab().put("edit/yaml", "# ours\nhosts: [ a,   b ]\n");
      await lab().open("keys/key/edit%2Fyaml");
      const value = page.getByLabel("Value");
      await lab().button("Format").click();
      await page.waitForFunction(() => document.querySelector("textarea")?.value === "# ours\nhosts: [ a, b ]\n");
      await value.fill("hosts: [a\nport: 1");
      await lab().button("Format").click();
      await page
        .getByRole("alert")
        .getByText(/line 2/)
        .waitFor();
      await value.fill("two lines\nof text");
      await lab().button("Format").click();
      await page.getByText("This is plain text").waitFor();
      expect(await value.inputValue()).toBe("two lines\nof text");
    });

    test("binary values stay unchanged, and a key is created and deleted", async () => {
      const { page } = lab();
      await lab().put(Uint8Array.of(1, 255), Uint8Array.of(0, 254, 255));
      await lab().open("keys/key/~01ff");
      expect(await page.getByLabel("Value (binary, as base64)").inputValue()).toBe("AP7/");
      await lab().open("keys/tree/");
      await lab().button("New key").click();
      await page.getByLabel("Name").fill("made/here");
      await page.keyboard.press("Enter");
      await page.getByText("This key does not exist").waitFor();
      await page.getByLabel("Value").fill("new");
      await lab().button("Save").click();
      await page.locator("[data-revision]").waitFor();
      expect(await lab().valueOf("made/here")).toBe("new");
      await lab().confirm(lab().button("Delete …"), "Delete");
      await page.getByText("Deleted made/here.").waitFor();
      expect((await fetch(`${lab().url}/v1/kv/made%2Fhere`)).status).toBe(404);
    });

    test("changes are listed as they happen", async () => {
      const { page } = lab();
      await lab().open("keys/live/seen%2F");
      await page.getByText("Waiting for the next change").waitFor();
      // The watch starts shortly after the page.
      const row = page.locator('tr[data-change="seen/now"]');
      while ((await row.count()) === 0) await lab().put("seen/now", "here");
      await row.first().getByText("here").waitFor();
      await lab().put("unseen", "1");
      await lab().v3("kv/deleterange", { key: Buffer.from("seen/now").toString("base64") });
      await row.first().getByText("delete").waitFor();
      expect(await page.locator('tr[data-change="unseen"]').count()).toBe(0);
    });

    test("leases count down, list their keys, and can be revoked", async () => {
      const { page } = lab();
      await lab().v3("lease/grant", { ID: "4242", TTL: "600" });
      await lab().put("leased", "1", { lease: "4242" });
      await lab().open("keys/key/leased");
      await page.getByText(/^9 min \d+ s/).waitFor();
      await page.getByRole("link", { name: "1092" }).click();
      await page.getByRole("link", { name: "leased" }).waitFor();
      await lab().open("leases");
      await lab().confirm(lab().button("Revoke …", page.locator("tr[data-lease='1092']")), "Revoke");
      await page.locator("tr[data-lease='1092']").waitFor({ state: "detached" });
      expect((await fetch(`${lab().url}/v1/kv/leased`)).status).toBe(404);
    });
  });
}
