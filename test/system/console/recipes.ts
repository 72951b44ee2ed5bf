/** The pages for recipes: services, queues, configuration and locks of all kinds. */
import { describe, expect, onTestFinished, test } from "vitest";
import { Session, connect } from "../../../client/all.ts";
import { acknowledgeConfig } from "../../../client/tiny.ts";
import type { ConsoleLab } from "./lab.ts";

export function recipesSuite(lab: () => ConsoleLab): void {
  describe("recipes", () => {
    test("services are shown with their current status, and an instance can be removed", async () => {
      const { page } = lab();
      const q = connect(lab().url);
      const info = { address: "10.0.0.7", port: 8080, zone: "eu-1", version: "1.2" };
      // An instance that has not left would register again during a later test.
      await using mail = await q.services.register("mail", "a/1", info, { ttl: "30s" });
      await lab().open("services");
      await page.getByRole("searchbox").fill("eu-1");
      await page.locator('tr[data-service="mail"][data-state=healthy]').getByRole("link", { name: "mail", exact: true }).click();
      expect(page.url()).toMatch(/\/console\/services\/mail$/);
      const row = page.locator('tr[data-instance="mail/a/1"]');
      await row.getByText("100%").waitFor();
      await row.getByText("10.0.0.7:8080").waitFor();
      await row.getByText("of 30 s").waitFor();
      await mail.update({ status: "critical" });
      await page.locator('tr[data-instance="mail/a/1"][data-status=critical]').waitFor();
      await page.getByRole("searchbox").fill("elsewhere");
      await page.getByText("No matches among 1 instance.").waitFor();
      await mail.update({ status: "passing" });
      await lab().open("services/mail");
      await page.locator('tr[data-instance="mail/a/1"][data-status=passing]').getByText("reported by the instance").waitFor();
      await mail.leave();
      await page.getByText("No instances are registered for mail").waitFor();
      await using _removed = await q.services.register("mail", "b", info, { ttl: "60s" });
      const steps = q.services.watch("mail")[Symbol.asyncIterator]();
      onTestFinished(async () => void (await steps.return?.()));
      await steps.next();
      await lab().confirm(lab().button("Remove …", page.locator('tr[data-instance="mail/b"]')), "Remove");
      await page.getByText("Removed mail/b.").waitFor();
      expect((await steps.next()).value).toMatchObject({ changes: [{ type: "down", cause: "delete" }] });
    });

    test("a service whose instances have expired while nobody asks for it is a warning until it is removed", async () => {
      const { page } = lab();
      await fetch(`${lab().url}/v1/services/lost/a?ttl=2s`, { method: "PUT", body: '{"address":"10.0.0.7","version":"1.2"}' });
      await lab().open("services");
      await page.locator('tr[data-service="lost"][data-state=expired]').waitFor();
      await lab().open("incident");
      await page.locator('tr[data-unusable="lost"]').waitFor();
      await lab().open("overview");
      await page.locator("li.warn").getByRole("link", { name: "lost unusable, because its instances have expired" }).click();
      await page.locator('tr[data-expired="lost/a"]').getByText("1.2").waitFor();
      await lab().confirm(lab().button("Remove expired instances …"), "Remove");
      await page.getByText("No instances are registered for lost").waitFor();
    });

    test("maintenance takes an instance out of traffic, and can be ended after it has left", async () => {
      const { page } = lab();
      const { services } = connect(lab().url);
      await using _stays = await services.register("orders", "a/1", { address: "10.0.0.7" });
      await using leaves = await services.register("orders", "b", { address: "10.0.0.8" });
      await lab().open("services/orders");
      const rowOf = (id: string) => page.locator(`tr[data-instance="orders/${id}"]`);
      for (const row of [rowOf("a/1"), rowOf("b")]) {
        await lab().confirm(lab().button("Maintenance …", row), "Start maintenance");
        await row.getByText("in maintenance").waitFor();
      }
      await leaves.leave();
      const mark = page.locator('tr[data-mark="orders/b"]');
      await mark.getByText("Not registered").waitFor();
      for (const row of [mark, rowOf("a/1")]) await lab().confirm(lab().button("End maintenance …", row), "End maintenance");
      await mark.waitFor({ state: "detached" });
      await rowOf("a/1").getByText("passing").waitFor();
    });

    test("queues show their message counts, and next messages and dead letters, which can be retried or purged", async () => {
      const { page } = lab();
      const q = connect(lab().url);
      const jobs = q.queue("mail/out");
      await jobs.putAll(["one", "two"]);
      const [first] = await jobs.take();
      await first!.nack({ dead: true });
      await lab().open("queues");
      const counts = page.locator('tr[data-queue="mail/out"] td.number');
      await counts.first().waitFor();
      expect((await counts.allTextContents()).slice(0, 4)).toEqual(["1", "0", "0", "1"]);
      await page.getByRole("link", { name: "mail/out" }).click();
      await page.locator("tr[data-message=Next]").getByText("two").waitFor();
      await page.locator("tr[data-message=Dead]").getByText("one").waitFor();
      await lab().confirm(lab().button("Retry all dead letters …"), "Retry now");
      await page.locator("tr[data-message=Next]").getByText("one").waitFor();
      await page.getByText("There are no dead letters.").waitFor();
      const [again] = await jobs.take();
      await again!.nack({ dead: true });
      await lab().confirm(lab().button("Purge dead letters …"), "Purge");
      await page.getByText("There are no dead letters.").waitFor();
      await jobs.condition.set({ kind: "manual", open: false, mode: "latch" });
      await page.getByText("It waits for someone to open or remove its condition.").waitFor();
      const id = await jobs.put("held", { group: "customer" });
      const found = page.locator("tr[data-message=Found]");
      await page.getByLabel("Group", { exact: true }).fill("customer");
      await lab().button("Search", page.locator("main")).click();
      await found.getByText("the condition of its queue").waitFor();
      await page.getByLabel("Message ID").fill(id);
      await lab().button("Search", page.locator("main")).click();
      await jobs.purge();
      await page.getByText("This message has finished or was removed.").waitFor();
    });

    test("configuration shows values and consumers, does not overwrite concurrent changes, and can be rolled back", async () => {
      const { page } = lab();
      const q = connect(lab().url);
      const app = q.config("app");
      const first = await app.set("limits", { max: 1 });
      await acknowledgeConfig(q, "app", "worker-1", first, { ttl: "60s" });
      await lab().open("config");
      await page.getByText("1 of 1 up to date").waitFor();
      await page.getByRole("link", { name: "app", exact: true }).click();
      await page.locator("tr[data-consumer=worker-1]").getByText("up to date").waitFor();
      const limits = page.locator("[data-value=limits]");
      const text = limits.getByLabel("New value (JSON or YAML)");
      await lab().button("Edit", limits).click();
      await text.fill("max: 2");
      await limits.locator(".diff ins").getByText('"max": 2').waitFor();
      await lab().button("Publish", limits).click();
      await page.getByText("Published limits.").waitFor();
      expect((await app.get("limits"))?.value).toEqual({ max: 2 });
      await page.locator("tr[data-consumer=worker-1]").getByText("outdated").waitFor();

      await lab().button("Edit", limits).click();
      await text.fill('{"max": 3}');
      await app.set("limits", { max: 4 });
      await limits.getByText("this value was changed").waitFor();
      await lab().button("Publish", limits).click();
      await limits.getByRole("alert").filter({ hasText: "Nothing was changed" }).waitFor();
      expect((await app.get("limits"))?.value).toEqual({ max: 4 });
      await lab().button("Use theirs", limits).click();
      await page.getByLabel("View as").selectOption("yaml");
      await limits.getByText("max: 4").waitFor();
      await page.getByLabel("View as").selectOption("json");

      await page.getByRole("radio", { name: String(first), exact: true }).check();
      await page.locator(".diff ins").getByText('"max": 1').waitFor();
      await lab().button("Roll back").click();
      await limits.locator("pre").getByText('"max": 1').waitFor();

      await lab().button("New value").click();
      await page.getByLabel("Name").fill("banner");
      await page.getByLabel("New value (JSON or YAML)").fill("hello");
      await lab().button("Publish").click();
      await page.locator("[data-value=banner]").waitFor();
      expect((await app.get("banner"))?.value).toBe("hello");
      await lab().confirm(lab().button("Delete …", page.locator("[data-value=banner]")), "Delete");
      await page.locator("[data-value=banner]").waitFor({ state: "detached" });
    });

    test("locks show their holders and waiters, and deadlocks", async () => {
      const { page } = lab();
      const q = connect(lab().url);
      const [one, two] = [await Session.open(q, { ttl: "60s" }), await Session.open(q, { ttl: "60s" })];
      const hex = ({ id }: Session) => BigInt(id).toString(16);
      const row = (line: string, place: string, session: Session) =>
        page.locator(`[data-line="${line}"] tr[data-place=${place}][data-session="${hex(session)}"]`);
      await q.lock("first", { session: one, owner: "ann" });
      await q.lock("second/é", { session: two, owner: "bob" });
      const leadership = await q.election("office").campaign("10.0.0.9", { session: one });
      await lab().open("locks");
      await row("locks/first", "holder", one).getByText("ann").waitFor();
      await row("elections/office", "holder", one).getByText("10.0.0.9").waitFor();
      const waiting = [
        q.lock("first", { session: two, owner: "bob", wait: "30s" }),
        q.lock("second/é", { session: one, owner: "ann", wait: "30s" }),
      ].map((taking) => taking.catch((error: unknown) => error));
      await row("locks/second/é", "waiting", one).waitFor();
      await page.getByText("Deadlock.").waitFor();
      await page.getByText("bob is waiting for first, held by ann").waitFor();
      await leadership.resign();
      await page.locator('[data-line="elections/office"]').waitFor({ state: "detached" });
      await lab().confirm(lab().button("End session …", row("locks/first", "holder", one)), "End session");
      await row("locks/first", "holder", two).waitFor();
      await two.end();
      await Promise.all(waiting);
    });

    test("read-write locks and semaphores do, too, and a barrier can be opened", async () => {
      const { page } = lab();
      const q = connect(lab().url);
      const over = new AbortController();
      onTestFinished(() => over.abort());
      const later = { signal: over.signal };
      const rows = (line: string, place: string) => page.locator(`[data-line="${line}"] tr[data-place=${place}]`);
      const readers = [await q.rwlock("catalogue").read({ owner: "web-1" }), await q.rwlock("catalogue").read({ owner: "web-2" })];
      const writer = q.rwlock("catalogue").write({ owner: "importer", ...later });
      const permits = await q.semaphore("gpu", 4).acquire(3, { owner: "train-a" });
      const more = q.semaphore("gpu", 4).acquire(2, { owner: "train-b", ...later });
      const waiting = [writer, more].map((taking) => taking.catch((error: unknown) => error));
      await q.barrier("maintenance").close({ owner: "ann" });
      await lab().open("locks");
      await rows("rw/catalogue", "waiting").getByText("importer").waitFor();
      expect(await rows("rw/catalogue", "holder").count()).toBe(2);
      await rows("sem/gpu", "waiting").getByText("2 permits").waitFor();
      await page.locator('[data-line="sem/gpu"]').getByText("semaphore of 4").waitFor();
      await lab().confirm(lab().button("Open …", page.locator('[data-line="barriers/maintenance"]')), "Open");
      await page.locator('[data-line="barriers/maintenance"]').waitFor({ state: "detached" });
      expect((await q.barrier("maintenance").state()).closed).toBeNull();
      await Promise.all([...readers, permits].map((hold) => hold.release()));
      await rows("rw/catalogue", "holder").getByText("importer").waitFor();
      over.abort();
      for (const hold of await Promise.all(waiting))
        if (hold !== null && typeof hold === "object" && "release" in hold) await (hold as typeof permits).release();
    });
  });
}
