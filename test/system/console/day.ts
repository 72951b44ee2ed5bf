/** Routine operations in the console: the timeline, schedules, single messages, backups and merges. */
import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { connect } from "../../../client/all.ts";
import type { ConsoleLab } from "./lab.ts";

/** Names that could inject markup or escape from their context. */
const HURTING = ["a / b", "<script>alert(1)</script>", "👩‍💻", "שלום עולם", "\u202egpj.exe", "x".repeat(80)];

export function daySuite(lab: () => ConsoleLab): void {
  const q = () => connect(lab().url);

  describe("a day", () => {
    test("the timeline says what happened, also while it is open, and leads to the state at that time", async () => {
      const { page } = lab();
      for (const name of HURTING) await (await q().lock(name, { owner: "ann" }))[Symbol.asyncDispose]();
      await lab().open("timeline");
      const rows = page.getByRole("list", { name: "What happened" }).getByRole("listitem");
      await page.getByRole("link", { name: "Leaders", exact: true }).click(); // whose last change can be too old for the first page of all
      await rows.getByText("leads in term").first().waitFor();
      await page.getByRole("link", { name: "All", exact: true }).click();
      for (const name of HURTING) {
        const row = rows.filter({ has: page.getByRole("link", { name: name.replace("\u202e", "\\u202e"), exact: true }) }).first();
        await row.waitFor();
        expect((await row.boundingBox())!.height).toBeLessThan(80);
      }
      await page.getByRole("link", { name: "Locks", exact: true }).last().click();
      await rows.getByText("leads in term").first().waitFor({ state: "detached" });
      await q().config("live").set("a", 1);
      const lock = await q().lock("live", { owner: "bob" });
      const taken = rows.filter({ hasText: "is held by bob" });
      await taken.waitFor();
      await lock[Symbol.asyncDispose]();
      await taken.getByRole("link", { name: "live" }).click();
      await rows.getByText("is no longer held by bob").waitFor();
      expect(await rows.count()).toBe(3); // with the configuration of the same name
      await page.getByRole("link", { name: "everything" }).click();
      await page.getByRole("searchbox").fill("has a new value for a");
      await rows.getByRole("link", { name: "State then" }).first().click();
      expect(page.url()).toMatch(/\/console\/past\?at=\d+$/);
    });

    test("the timeline names the member whose events it shows, and leads to those of the others", async () => {
      const { page } = lab();
      await lab().open("timeline?kind=member");
      const first = await page.locator("[data-seen-by]").getAttribute("data-seen-by");
      const other = lab().cluster.members.find(({ name }) => name !== first && !lab().killed.has(name))!.name;
      await page.locator("[data-seen-by]").getByRole("link", { name: other }).click();
      await page.locator(`[data-seen-by="${other}"]`).waitFor();
      expect(await page.locator("li[data-kind=member]", { hasText: "started with" }).first().innerText()).toContain(other);
    });

    test("the timeline adds a page of older events on request", async () => {
      const { page } = lab();
      const pageOf = (time: number, next: number | null) => ({ entries: [{ time, kind: "lock", name: "a", text: `at ${time}` }], next });
      await page.route(/\/v1\/timeline\?/, (route) => {
        const wantsOlder = new URL(route.request().url()).searchParams.get("before") === "2000";
        return route.fulfill({ json: wantsOlder ? pageOf(1_000, null) : pageOf(2_000, 2_000) });
      });
      await lab().open("timeline");
      const button = page.getByRole("button", { name: "Show earlier" });
      await button.click();
      await button.waitFor({ state: "detached" });
      const rows = page.getByRole("list", { name: "What happened" }).getByRole("listitem");
      expect(await rows.allTextContents()).toEqual([expect.stringContaining("at 2000"), expect.stringContaining("at 1000")]);
    });

    test("schedules show their next and last run, and can be run now", async () => {
      const { page } = lab();
      const put = (name: string, body: object): Promise<Response> =>
        fetch(`${lab().url}/v1/schedules/${encodeURIComponent(name)}`, { method: "PUT", body: JSON.stringify(body) });
      await put("night / <b>", { cron: "30 4 * * *", tz: "Europe/Berlin", queue: "reports", body: "all" });
      await put("often", { every: "1s", queue: "ticks" });
      await lab().open("schedules");
      const row = page.locator('tr[data-schedule="night / <b>"]');
      await row.getByText("Europe/Berlin").waitFor();
      await row.getByText(/^in \d+ (h|min)/).waitFor();
      await lab().confirm(row.getByRole("button", { name: "Run now" }), "Run now");
      await page.locator("tr[data-schedule=often] time").nth(1).waitFor();
      await row.getByRole("link", { name: "reports" }).click();
      await page.locator("tr[data-message=Next]").getByText("all").waitFor();
    });

    test("messages in flight are shown with their consumer, and one dead letter is retried", async () => {
      const { page } = lab();
      const jobs = q().queue("single");
      await jobs.putAll(["one", "two", "three"]);
      for (const message of await jobs.take({ max: 2 })) await message.nack({ dead: true });
      await fetch(`${lab().url}/v1/queues/single/take?consumer=worker-7&visibility=10m`, { method: "POST" });
      await lab().open("queues/single");
      const flying = page.locator('tr[data-message="In flight"]');
      await flying.getByText("worker-7").waitFor();
      await flying.getByText(/^9 min/).waitFor();
      const dead = page.locator("tr[data-message=Dead]");
      await lab().confirm(lab().button("Retry now …", dead.filter({ hasText: "two" })), "Retry now");
      await page.locator("tr[data-message=Next]").getByText("two").waitFor();
      await dead.getByText("one").waitFor();
      expect(await dead.count()).toBe(1);
    });

    test("a backup is taken and checked, and a damaged one is refused", async () => {
      const { page } = lab();
      await lab().open("backups");
      const saved = page.waitForEvent("download");
      await lab().button("Take a backup").click();
      const path = await (await saved).path();
      await page.getByText("is complete and undamaged").waitFor();
      const file = readFileSync(path);
      const check = (buffer: Buffer): Promise<void> =>
        page.getByLabel("Check a file …").setInputFiles({ name: "old.snap", mimeType: "application/octet-stream", buffer });
      file[file.length >> 1]! ^= 1;
      await check(file);
      await page.getByRole("alert").waitFor();
      file[file.length >> 1]! ^= 1;
      await check(file);
      await page.getByText("old.snap is complete and undamaged").waitFor();
      expect(await page.getByRole("alert").count()).toBe(0);
    });

    test("an edit is merged with a concurrent one, line by line", async () => {
      const { page } = lab();
      const dialog = page.getByRole("dialog");
      await lab().put("merge/key", "one\ntwo\nthree\nfour\nfive\n");
      await lab().open("keys/key/merge%2Fkey");
      await page.getByLabel("Value").fill("one\nmine\nthree\nfour\nFIVE\n");
      await lab().put("merge/key", "ONE\ntheirs\nthree\nfour\nfive\n");
      await lab().button("Merge …").click();
      await dialog.getByText("Both of you have changed 1 place").waitFor();
      expect(await lab().button("Merge", dialog).isDisabled()).toBe(true);
      await dialog.getByLabel("Mine").check();
      await lab().button("Merge", dialog).click();
      await lab().button("Save").click();
      await page.getByText("Saved merge/key.").waitFor();
      expect(await lab().valueOf("merge/key")).toMatch(/mine\nthree\nfour\nFIVE\n$/);

      await q().config("merge").set("limits", { a: 1, b: 2, c: 3, d: 4 });
      await lab().open("config/merge");
      await lab().button("Edit").click();
      await page.getByLabel("New value (JSON or YAML)").fill('{\n  "a": 10,\n  "b": 2,\n  "c": 3,\n  "d": 4\n}');
      await q().config("merge").set("limits", { a: 1, b: 2, c: 3, d: 40 });
      await lab().button("Merge …").click();
      await lab().button("Merge", dialog).click();
      await lab().button("Publish").click();
      await page.getByText("Published limits.").waitFor();
      expect((await q().config("merge").get("limits"))?.value).toEqual({ a: 10, b: 2, c: 3, d: 40 });

      // An edit in YAML is merged with YAML, although the page shows JSON again when the user comes back to it.
      await lab().open("config/merge");
      await page.getByLabel("View as").selectOption("yaml");
      await page.getByText("a: 10").waitFor();
      await lab().button("Edit").click();
      await page.getByLabel("New value (JSON or YAML)").fill("a: 11\nb: 2\nc: 3\nd: 40\n");
      await page.getByRole("link", { name: "Members", exact: true }).click();
      await q().config("merge").set("limits", { a: 10, b: 2, c: 3, d: 41 });
      await page.goBack();
      await lab().button("Merge …").click();
      await dialog.getByText("You have changed different lines").waitFor();
      await lab().button("Merge", dialog).click();
      await lab().button("Publish").click();
      await page.getByText("Published limits.").waitFor();
      expect((await q().config("merge").get("limits"))?.value).toEqual({ a: 11, b: 2, c: 3, d: 41 });
    });

    test("on a phone, rows are cards with labelled cells", async () => {
      const { page } = lab();
      await page.setViewportSize({ width: 390, height: 844 });
      await lab().open("members");
      const cell = page.locator("tbody td[data-title=Version]").first();
      await cell.waitFor();
      expect(await cell.evaluate((one) => getComputedStyle(one, "::before").content)).toBe('"Version"');
      expect((await page.locator("tbody tr").first().boundingBox())!.width).toBeLessThan(390);
    });
  });
}
