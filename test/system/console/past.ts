/** Browsing history: earlier states, the changes since then, and undoing them. */
import { describe, expect, test } from "vitest";
import { NAMES } from "./incident.ts";
import type { ConsoleLab } from "./lab.ts";

const base64 = (text: string): string => Buffer.from(text).toString("base64");

export function pastSuite(lab: () => ConsoleLab): void {
  const remove = (key: string) => lab().v3("kv/deleterange", { key: base64(key) });
  /** The current revision. */
  const now = async (): Promise<number> => {
    const { header } = (await lab().v3("kv/range", { key: base64("none") })) as { header: { revision: string } };
    return Number(header.revision);
  };

  describe("the time machine", () => {
    test("a folder is restored in one transaction, after a preview", async () => {
      const { page } = lab();
      const dialog = page.getByRole("dialog");
      await lab().put("shop/color", "red");
      await lab().put("shop/size", "1");
      const before = await now();
      await lab().put("shop/color", "blue");
      await remove("shop/size");
      await lab().put("shop/new", "1");
      await lab().open(`past/changes/shop%2F?at=${before}`);
      const row = page.locator('tr[data-changed="shop/color"]');
      await row.getByText("changed").waitFor();
      await row.locator("summary").click();
      await row.locator(".diff del").getByText("red").waitFor();
      await page.locator('tr[data-changed="shop/size"]').getByText("deleted").waitFor();
      await lab().button("Bring this folder back …").click();
      await dialog.getByText("2 keys become as they were").waitFor();
      await dialog.getByLabel("Keep the keys").uncheck();
      await dialog.getByText("3 keys become as they were").waitFor();
      await dialog.locator(".diff ins").getByText("red").waitFor();
      await lab().put("shop/color", "green"); // a concurrent change
      await lab().button("Bring back", dialog).click();
      await dialog.getByRole("alert").getByText("shop/color has changed in the meantime").waitFor();
      expect(await lab().valueOf("shop/color")).toBe("green");
      await page.keyboard.press("Escape");
      await lab().button("Bring this folder back …").click();
      await dialog.getByLabel("Keep the keys").uncheck();
      await dialog.getByText("3 keys become as they were").waitFor();
      await lab().button("Bring back", dialog).click();
      await page.getByText("Nothing differs.").waitFor();
      expect([await lab().valueOf("shop/color"), await lab().valueOf("shop/size")]).toEqual(["red", "1"]);
      expect((await fetch(`${lab().url}/v1/kv/shop%2Fnew`)).status).toBe(404);
    });

    test("times can be entered in natural language, and unavailable history is reported", async () => {
      const { page } = lab();
      await lab().open("past");
      await page.getByLabel("State at").fill("half past ten");
      await page.keyboard.press("Enter");
      await page.getByRole("alert").getByText('is not understood; write "10:30"').waitFor();
      await page.getByLabel("State at").fill("1s ago");
      await page.keyboard.press("Enter");
      await page.waitForURL(/\/console\/past\/changes\?at=\d+&asked=1s\+ago$/);
      await page.getByText(/^Revision \d+(?: of .+)?, (?:the current state|unchanged until .+)$/).waitFor();
      // As after a compaction, which would take the history from the other tests.
      await page.route("**/v1/revision?*", async (route) => {
        const response = await route.fetch();
        await route.fulfill({ response, json: { ...((await response.json()) as object), oldest: true } });
      });
      await page.getByLabel("State at").fill("yesterday 22:00");
      await page.keyboard.press("Enter");
      await page.getByText("The state of “yesterday 22:00” may have been an earlier one").waitFor();
      await page.unroute("**/v1/revision?*");
      // The form keeps the key that is shown, also one whose name looks like a path.
      await lab().put("a/../b", "dots");
      await lab().open("past/key/a%2F..%2Fb?at=1s");
      await page.getByText("Who has changed it").waitFor();
      await lab().button("Show").click();
      await page.waitForURL(/past\/key\/a%2F\.\.%2Fb\?at=\d+/);
      await lab().open("past/keys?at=999999999");
      await page.getByRole("alert").getByText("there is no revision 999999999").waitFor();
    });

    test("a deleted key is found by any substring of its name, and restored", async () => {
      const { page } = lab();
      for (const name of NAMES) {
        await lab().put(`lost/${name}`, `value of ${name}`);
        await remove(`lost/${name}`);
      }
      await lab().open("past/deleted");
      for (const name of NAMES) {
        await page.getByRole("searchbox").fill(`ost/${name}`.slice(0, 300)); // other tests delete such names elsewhere
        await page.keyboard.press("Enter");
        // The previous search also had a single row.
        await page.locator("tr[data-deleted] th", { hasText: `lost/${name}` }).waitFor();
        await page.waitForFunction(() => document.querySelectorAll("tr[data-deleted]").length === 1);
        const row = page.locator("tr[data-deleted]");
        expect(await row.locator("th").textContent()).toBe(`lost/${name}`);
        expect((await row.boundingBox())!.height).toBeLessThan(100);
        await lab().confirm(lab().button("Bring back …", row), "Bring back");
        expect(await lab().valueOf(`lost/${name}`)).toBe(`value of ${name}`);
      }
    });

    test("past configuration, services and locks are shown, and a namespace is restored", async () => {
      const { page } = lab();
      const publish = (body: string) => fetch(`${lab().url}/v1/config/then/limit`, { method: "PUT", body });
      await publish("1");
      await lab().put("/quorate/services/then/a", '{"address":"10.0.0.9"}');
      await lab().put("/quorate/locks/then/1f", '{"owner":"ann"}');
      const before = await now();
      await publish("2");
      await remove("/quorate/services/then/a");
      await remove("/quorate/locks/then/1f");
      await lab().open(`past/services?at=${before}`);
      await page.locator('tr[data-instance="then/a"]').getByText("10.0.0.9").waitFor();
      await page.getByRole("link", { name: "Locks" }).last().click();
      await page.locator("tr[data-place=holder]").getByText("ann").waitFor();
      await page.getByRole("link", { name: "Configuration" }).last().click();
      const card = page.locator("[data-config=then]");
      await card.locator(".diff ins").getByText('"limit": 2').waitFor();
      await lab().confirm(lab().button("Bring back …", card), "Bring back");
      await card.getByText("has not changed").waitFor();
      expect(await (await fetch(`${lab().url}/v1/config/then/limit`)).text()).toBe("1");
    });
  });
}
