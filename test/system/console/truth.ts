/** What the console shows is true, and actions affect exactly what is shown, or nothing. */
import type { Route } from "playwright-core";
import { describe, expect, test } from "vitest";
import { connect } from "../../../client/all.ts";
import type { ConsoleLab } from "./lab.ts";

/** Browsers open six HTTP/1.1 connections to a server. */
const TABS = 10;
const POLLS = 5;

export function truthSuite(lab: () => ConsoleLab): void {
  const v1 = async (method: string, path: string, body?: object): Promise<Record<string, unknown>> => {
    const reply = await fetch(`${lab().url}/v1/${path}`, { method, ...(body === undefined ? {} : { body: JSON.stringify(body) }) });
    const text = await reply.text();
    if (!reply.ok) throw new Error(`${path}: ${reply.status} ${text}`);
    return text === "" ? {} : (JSON.parse(text) as Record<string, unknown>);
  };

  describe("truth", () => {
    test("instances have the status that the API returns, also if their health check fails", async () => {
      const { page } = lab();
      const states = {
        works: { status: "passing", checked: { status: "passing", output: "" } },
        fails: { status: "passing", checked: { status: "critical", output: "connection refused" } },
        refused: { status: "passing", checked: { status: "refused", output: "not allowed" } },
        leaving: { status: "draining", checked: { status: "critical", output: "timeout" } },
        warned: { status: "warning" },
      };
      for (const [id, state] of Object.entries(states)) {
        await lab().put(`/quorate/services/checked/${id}`, JSON.stringify({ address: "10.0.0.1", ...state }));
      }
      const { instances } = (await v1("GET", "services/checked")) as { instances: { id: string; status: string }[] };
      await lab().open("services/checked");
      for (const { id, status } of instances) {
        const row = page.locator(`tr[data-instance="checked/${id}"]`);
        await row.waitFor();
        expect([id, await row.locator("td .tag").textContent()]).toEqual([id, status]);
      }
      expect(instances.find(({ id }) => id === "fails")?.status).toBe("critical");
      await page.getByText("connection refused").waitFor();
      await lab().open("overview");
      await page.getByRole("region", { name: "Needs attention" }).getByText("5 instances: 1 critical, 1 warning").waitFor();
    });

    test("roll back publishes the revision on the screen, and nothing if a value has changed since", async () => {
      const { page } = lab();
      const config = connect(lab().url).config("back");
      const first = await config.set("size", 1);
      const second = await config.set("size", 2);
      await config.set("size", 3);
      await lab().open("config/back");
      await page.getByRole("radio", { name: String(first), exact: true }).check();
      await page.locator(".diff ins").getByText('"size": 1').waitFor();
      // The next revision loads slowly. Until it is here, there is nothing to roll back to.
      let answer = (): void => {};
      const held = new Promise<void>((resolve) => (answer = resolve));
      await page.route("**/v3/kv/range", async (route) => {
        await held;
        await route.continue().catch(() => undefined);
      });
      await page.getByRole("radio", { name: String(second), exact: true }).check();
      await lab().button("Roll back").waitFor({ state: "detached" });
      answer();
      await page.locator(".diff ins").getByText('"size": 2').waitFor();
      await page.unroute("**/v3/kv/range");
      // The value changes while the request is on its way, so the page cannot have seen the change.
      const changeFirst = async (route: Route): Promise<void> => {
        await config.set("size", 4);
        await route.continue();
      };
      await page.route("**/rollback", changeFirst, { times: 1 });
      await lab().button("Roll back").click();
      await page.getByRole("alert").getByText("Nothing was changed, because it has changed in the meantime").waitFor();
      expect((await config.get("size"))?.value).toBe(4);
      await page.locator(".diff del").getByText('"size": 4').waitFor();
      await lab().button("Roll back").click();
      await page.getByText(`Rolled back to revision ${second}.`).waitFor();
      expect((await config.get("size"))?.value).toBe(2);
    });

    test("a deleted configuration value is restored by a rollback, and large numbers keep their digits", async () => {
      const { page } = lab();
      const path = "config/gone/id";
      const large = '{"id": 12345678901234567890}';
      await fetch(`${lab().url}/v1/${path}`, { method: "PUT", body: large });
      await lab().open("config/gone");
      const card = page.locator("[data-value=id]");
      await card.getByText("12345678901234567890").waitFor();
      await lab().button("Edit", card).click();
      await card.getByLabel("New value (JSON or YAML)").fill('{"id": 12345678901234567891}');
      await lab().button("Publish", card).click();
      await page.getByText("Published id.").waitFor();
      expect(await (await fetch(`${lab().url}/v1/${path}`)).text()).toBe('{"id": 12345678901234567891}');
      await card.locator("pre").getByText("12345678901234567891").waitFor();
      await lab().confirm(lab().button("Delete …", card), "Delete");
      await card.waitFor({ state: "detached" });
      await page.locator("tr[data-version]", { hasText: "current" }).getByText("id (deleted)").waitFor();
      await page.locator("tr[data-version]").nth(1).getByRole("radio").check();
      await lab().button("Roll back").click();
      await card.getByText("12345678901234567891").waitFor();
    });

    test("a deleted key is restored on its page, also after it was created again", async () => {
      const { page } = lab();
      await lab().put("gone/key", "first life");
      await lab().open("keys/key/gone%2Fkey");
      await lab().confirm(lab().button("Delete …"), "Delete");
      await page.getByText("This key does not exist").waitFor();
      await lab().button("Restore").click();
      await lab().button("Save").click();
      await page.locator("[data-revision]").waitFor();
      expect(await lab().valueOf("gone/key")).toBe("first life");
      await lab().v3("kv/deleterange", { key: btoa("gone/key") });
      await lab().put("gone/key", "second life");
      await lab().open("keys/key/gone%2Fkey");
      await lab().button("Show earlier versions").click();
      await page.getByRole("region", { name: "Versions" }).getByText("first life").first().waitFor();
    });

    test("a dialog acts on what it showed when it was opened", async () => {
      const { page } = lab();
      const dialog = page.getByRole("dialog");
      await lab().put("race/key", "old");
      await lab().open("keys/key/race%2Fkey");
      await lab().button("Delete …").click();
      await lab().put("race/key", "new");
      await page.waitForFunction(() => document.querySelector("textarea")?.value === "new");
      await lab().button("Delete", dialog).click();
      await dialog.getByRole("alert").getByText("it has changed in the meantime").waitFor();
      expect(await lab().valueOf("race/key")).toBe("new");

      await lab().v3("lease/grant", { ID: "777", TTL: "600" });
      await lab().put("race/one", "1", { lease: "777" });
      await lab().open("leases/309");
      await lab().button("Revoke …").click();
      await dialog.getByText("This deletes 1 key:").waitFor();
      await lab().put("race/two", "2", { lease: "777" });
      await lab().button("Revoke", dialog).click();
      await dialog.getByRole("alert").getByText("the lease now has 2 keys").waitFor();
      expect(await lab().valueOf("race/one")).toBe("1");
    });

    test("when leases of other pages end, the last page does not become empty", async () => {
      const { page } = lab();
      const ids = Array.from({ length: 150 }, (_, n) => String(900_000 + n));
      await Promise.all(ids.map((ID) => lab().v3("lease/grant", { ID, TTL: "3600" })));
      await lab().open("leases");
      await lab().button("Next").click();
      await page.getByText(/^101 to /).waitFor();
      await Promise.all(ids.slice(0, 100).map((ID) => lab().v3("lease/revoke", { ID })));
      await page.waitForFunction(() => document.querySelectorAll("tr[data-lease]").length >= 50);
      await lab().button("Next").waitFor({ state: "detached" });
    });

    test("all of 1,200 instances are found, and names of any kind stay in their rows", async () => {
      const { page } = lab();
      const names = ["<script>alert(1)</script>", "שלום עולם", "مرحبا", "👩‍💻", "a%2Fb", " spaces ", "line\nbreak", "x".repeat(250), ".."];
      const puts = [...names, ...Array.from({ length: 1_200 - names.length }, (_, n) => `n${String(n).padStart(4, "0")}`)].map((id) => ({
        request_put: {
          key: Buffer.from(`/quorate/services/many/${encodeURIComponent(id)}`).toString("base64"),
          value: btoa(JSON.stringify({ address: "10.0.0.1", status: id === "n1190" ? "critical" : "passing" })),
        },
      }));
      for (let at = 0; at < puts.length; at += 100) await lab().v3("kv/txn", { success: puts.slice(at, at + 100) });
      await lab().open("services/many");
      await page.getByText("1 to 100 of 1,200 instances").waitFor();
      expect(await page.locator("tbody tr").count()).toBe(100);
      for (const name of names) {
        await page.getByRole("searchbox").fill(name.split("\n")[0]!); // a search field has one line
        const row = page.locator("tbody tr");
        await page.waitForFunction(() => document.querySelectorAll("tbody tr").length === 1);
        expect(await row.locator("th").textContent()).toBe(name);
        expect((await row.boundingBox())!.height).toBeLessThan(100);
      }
      await page.getByRole("searchbox").fill("");
      await lab().button("1 critical").click();
      await page.locator('tr[data-instance="many/n1190"][data-status=critical]').waitFor();
    });

    test("a large namespace is shown in pages, first the one with unsaved changes", async () => {
      const { page } = lab();
      const puts = Array.from({ length: 150 }, (_, n) => ({
        request_put: { key: btoa(`/quorate/config/long/v${String(n).padStart(3, "0")}`), value: btoa(String(n)) },
      }));
      for (let at = 0; at < puts.length; at += 100) await lab().v3("kv/txn", { success: puts.slice(at, at + 100) });
      await lab().open("config/long");
      await page.getByText("1 to 100 of 150 values").waitFor();
      expect(await page.locator("[data-value]").count()).toBe(100);
      await lab().button("Next").click();
      const card = page.locator("[data-value=v149]");
      await lab().button("Edit", card).click();
      await card.getByLabel("New value (JSON or YAML)").fill("7");
      await page.getByRole("link", { name: "Queues" }).click();
      await page.getByRole("navigation", { name: "Unsaved changes" }).getByRole("link").click();
      await card.getByLabel("New value (JSON or YAML)").waitFor();
      await lab().button("Cancel", card).click();
    });

    test("keys with any name can be opened", async () => {
      const { page } = lab();
      for (const name of ["..", ".", "~7e", "a/../b", " ", "ü%zz?#\\", "x".repeat(1_000), "\u202egpj.exe"]) {
        await lab().put(name, `value of ${name}`);
        await lab().open(`keys/list/~${Buffer.from([...name][0]!).toString("hex")}`); // keys with the same first letter
        const link = page.locator(`tr[data-key=${JSON.stringify(name)}] a`).first();
        await link.click();
        await page.getByLabel("Value").waitFor();
        expect(await page.getByLabel("Value").inputValue()).toBe(`value of ${name}`);
        await lab().v3("kv/deleterange", { key: Buffer.from(name).toString("base64") });
      }
    });

    test("an edit changes only what was edited: other line breaks stay", async () => {
      const { page } = lab();
      await lab().put("edit/breaks", "one\r\ntwo\nthree\r\nfour\r\n");
      await lab().open("keys/key/edit%2Fbreaks");
      const value = page.getByLabel("Value");
      await value.fill("one\ntwo\n3\n3b\nfour\n");
      await lab().button("Save").click();
      await page.getByText("Saved edit/breaks.").waitFor();
      expect(await lab().valueOf("edit/breaks")).toBe("one\r\ntwo\n3\r\n3b\r\nfour\r\n");
    });

    test("tabs beyond the browser's connection limit are all live, and one polls for all", async () => {
      const { page } = lab();
      await lab().put("tabs/now", "0");
      const tabs = await Promise.all(Array.from({ length: TABS }, () => page.context().newPage()));
      /** Number of times that each tab polled the members. */
      const asked = tabs.map(() => 0);
      for (const [at, tab] of tabs.entries()) {
        tab.on("request", (request) => void (request.url().includes("/cluster/member/list") && asked[at]!++));
      }
      await Promise.all(
        tabs.map(async (tab) => {
          // Not until all is loaded, because what follows says more about the page.
          await tab.goto(`${lab().url}/console/keys/key/tabs%2Fnow`, { waitUntil: "commit" });
          await tab.getByLabel("Value").waitFor();
          await tab.locator(".state.live").waitFor();
        }),
      );
      await lab().put("tabs/now", "1");
      // Not with each frame, because the browser draws none for tabs that are covered.
      const isNew = () => document.querySelector("textarea")?.value === "1";
      for (const tab of tabs) await tab.waitForFunction(isNew, undefined, { polling: 100 });
      const before = [...asked];
      const since = (): number[] => asked.map((count, at) => count - before[at]!);
      await expect.poll(() => Math.max(...since())).toBeGreaterThanOrEqual(POLLS);
      // If each tab polled for itself, the counts would be about equal. On a busy machine, a few poll after a long time without updates.
      expect(since().reduce((sum, count) => sum + count)).toBeLessThan((POLLS * TABS) / 2);
    });

    test("a tab in the background asks for changes when the user returns to it", async () => {
      const { page } = lab();
      const show = (isHidden: boolean): Promise<void> =>
        page.evaluate((hidden) => {
          Object.defineProperty(document, "hidden", { value: hidden, configurable: true });
          document.dispatchEvent(new Event("visibilitychange"));
        }, isHidden);
      await lab().put("tabs/hidden", "0");
      await lab().open("keys/key/tabs%2Fhidden");
      await page.getByLabel("Value").waitFor();
      const other = await page.context().newPage();
      await other.goto(page.url());
      await other.getByLabel("Value").waitFor();
      await show(true);
      const reads: string[] = [];
      page.on("request", (request) => void (request.url().endsWith("/v1/txn") && reads.push(request.url())));
      await lab().put("tabs/hidden", "1");
      // Both tabs are notified over the same connection.
      await other.waitForFunction(() => document.querySelector("textarea")?.value === "1", undefined, { polling: 100 });
      // The page reads a change after a second at most. A timer that is started later also ends later, however busy the machine is.
      await page.evaluate(() => new Promise((resolve) => setTimeout(resolve, 1_100)));
      expect(reads).toEqual([]);
      await other.close();
      await show(false);
      await page.waitForFunction(() => document.querySelector("textarea")?.value === "1");
    });
  });
}
