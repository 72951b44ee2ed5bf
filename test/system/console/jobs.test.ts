/** An administrator finds, reads and retries the failed jobs of an app, in a real browser and with authentication on. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { serve } from "@hono/node-server";
import type { Locator, Page } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import * as z from "zod";
import { connect, defineJobs, job } from "../../../client/all.ts";
import { chromiumProgram, startChromium } from "../../support/programs/chromium.ts";
import { createApp } from "../../support/servers/create-app.ts";
import { PROJECT_ROOT, startQuorate } from "../../support/servers/start-quorate.ts";
import { untilTrue } from "../../support/servers/until-ready.ts";

const AXE = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");
const MARKUP = "the mail server answered <h1>Bad Gateway</h1>";

/** Checks accessibility, and that the page fits a phone. @param picture name of its screenshot in the manual */
async function checkLayout(page: Page, picture: string): Promise<void> {
  await page.setViewportSize({ width: 390, height: 844 });
  expect(await page.evaluate(() => document.documentElement.scrollWidth - innerWidth)).toBeLessThanOrEqual(0);
  await page.setViewportSize({ width: 1200, height: 860 });
  const { violations } = await page.evaluate<{ violations: unknown[] }>(`${AXE}; axe.run(document, { runOnly: ["wcag2a", "wcag2aa"] })`);
  expect(violations).toEqual([]);
  if (process.env["QUORATE_TEST_SCREENSHOTS"] === "yes")
    await page.screenshot({ path: join(PROJECT_ROOT, "docs", "console", `${picture}-light.png`) });
}

/** Starts an app whose job `welcome` has seven dead letters, two messages that wait for a retry, and one that is delayed on purpose. */
async function startFailingApp(url: string) {
  const { QUORATE_URL, QUORATE_TOKEN, QUORATE_SIGNING_SECRET } = await createApp("shop", [url]);
  const q = connect({ endpoints: [QUORATE_URL], token: QUORATE_TOKEN });
  const app = { q, error: new Error(MARKUP, { cause: new Error("upstream closed") }) as Error | undefined, sent: [] as string[] };
  const welcome = job({ input: z.string(), backoff: { min: "1h", max: "1h" } }, ({ input }) => {
    if (app.error) throw app.error;
    app.sent.push(input);
  });
  const nightly = job({ cron: "0 3 * * *" }, async ({ txn }) => {
    await txn().commit();
    throw new Error("the report is incomplete");
  });
  const jobs = defineJobs(
    { welcome, nightly, prices: job({ on: { prefix: "prices/" } }, () => {}) },
    { client: q, secret: QUORATE_SIGNING_SECRET, onError: () => {} },
  );
  const route = serve({ fetch: (request) => jobs.fetch(request), hostname: "127.0.0.1", port: 0, overrideGlobalObjects: false });
  onTestFinished(() => void route.close());
  await once(route, "listening");
  await jobs.sync({ url: `http://127.0.0.1:${(route.address() as AddressInfo).port}/jobs`, log: () => {} });

  const queue = q.queue(jobs.welcome.queue);
  await queue.configure({ maxDeliveries: 1 });
  await queue.putAll(Array.from({ length: 7 }, (_, n) => `"user${n}@example.com"`));
  await untilTrue(async () => (await queue.state()).dead === 7, { what: () => "seven messages are dead" });
  await queue.configure({ maxDeliveries: 5 });
  app.error = new TypeError("the template is missing");
  await queue.putAll(['"ann@example.com"', '"bo@example.com"']);
  await jobs.welcome.enqueue("later@example.com", { delay: "5h" });
  await untilTrue(async () => (await queue.state()).delayed === 3, { what: () => "two messages wait for a retry" });
  return app;
}

test.skipIf(chromiumProgram === undefined)(
  "a job's error is two clicks from the overview, and its retry one more and a confirmation",
  async () => {
    const server = await startQuorate({ flags: ["--namespaces", "*", "--push-hosts", "127.0.0.1"] });
    onTestFinished(() => server.stop());
    const app = await startFailingApp(server.url);
    const { context } = await startChromium();
    onTestFinished(() => context.close());
    const page = await context.newPage();
    const errors: string[] = [];
    page.on("pageerror", (error) => errors.push(String(error)));
    const button = (name: string, within: Page | Locator = page): Locator => within.getByRole("button", { name, exact: true });
    const link = (name: string): Locator => page.getByRole("link", { name, exact: true });
    const row = (name: string): Locator => page.locator(`tr[data-job="jobs.${name}"]`);
    const retry = async (trigger: Locator, sent: number): Promise<void> => {
      await trigger.click();
      await button("Retry now").click();
      await untilTrue(() => app.sent.length >= sent, { what: () => `${sent} mails are sent` });
    };

    await page.goto(`${server.url}/console/`);
    await button("Sign in", page.locator("header")).click();
    await page.getByLabel("User", { exact: true }).fill("root");
    await page.getByLabel("Password").fill("secret");
    await button("Sign in", page.getByRole("dialog")).click();

    await page.locator('main a[href*="/ns/shop/console/jobs"]').first().click();
    await link("welcome").click();
    const dead = page.locator("[data-failure]", { hasText: MARKUP });
    const retrying = page.locator("[data-failure]", { hasText: "TypeError: the template is missing" });
    expect(await dead.textContent()).toMatch(/7 dead.*upstream closed/s);
    expect(await retrying.textContent()).toContain("2 retrying");
    expect((await dead.boundingBox())!.y).toBeLessThan(300);
    await checkLayout(page, "job");
    app.error = undefined;
    await retry(button("Retry now …", retrying).first(), 1);
    await button("Next", dead).click();
    await retry(button("Retry now …", dead.locator("tr", { hasText: "user6" })), 2);
    expect(app.sent).toEqual(["ann@example.com", "user6@example.com"]);

    await link("Namespaces").click();
    await page.locator("tr[data-row=shop] th a").click();
    expect(await row("nightly").textContent()).toMatch(/0 3 \* \* \*.*in \d/);
    expect(await row("prices").textContent()).toContain("on prefix prices/");
    expect(await row("welcome").locator("td.number").allTextContents()).toEqual(["1", "1", "6"]);
    await checkLayout(page, "jobs");

    await link("welcome").click();
    await retry(button("Run all retries now …"), 3);
    await retry(button("Retry all dead letters …"), 9);
    await page.getByText("No message waits for a retry.").waitFor();
    expect(app.sent).not.toContain("later@example.com");

    // The app's own address opens its jobs too.
    await page.goto(`${server.url}/ns/shop/console`);
    await link("nightly").click();
    await button("Run now … jobs.nightly").waitFor();

    // A failure that leaves no message.
    await app.q.queue("jobs.nightly").put("");
    const late = page.locator("tr[data-attempt]", { hasText: "the report is incomplete" });
    expect(await late.locator(".tag").textContent()).toBe("failed");
    await page.goto(`${server.url}/ns/shop/console/jobs`);
    expect(await row("nightly").textContent()).toMatch(/is not retried.*failed/);

    // A job is also found by the name in the list, and a removed one while it has dead letters.
    const removed = app.q.queue("jobs.removed");
    await removed.put("");
    await (await removed.take())[0]!.nack({ dead: true });
    await page.reload();
    await page.locator("[data-removed-job]").getByText("has 1 dead letter").waitFor();
    await page.goto(`${server.url}/ns/shop/console/jobs/removed`);
    await page.locator("tr[data-message=Dead] time").waitFor();

    // The last run of a schedule is the same on both pages.
    await app.q.schedules.run("jobs.nightly");
    await untilTrue(async () => (await app.q.schedules.status("jobs.nightly"))?.runs[0]?.outcome === "failed", {
      what: () => "the run fails",
    });
    const lastRunOn = async (place: string, within: Locator): Promise<string | null> => {
      await page.goto(`${server.url}/ns/shop/console/${place}`);
      return within.locator("td:has(time):has(.tag)").textContent();
    };
    expect(await lastRunOn("jobs", row("nightly"))).toBe(await lastRunOn("schedules", page.locator("tr[data-schedule]")));

    // More failures than the page reads at once.
    const imports = app.q.queue("imports");
    for (let n = 0; n < 5; n++) {
      await imports.putAll(Array.from({ length: 41 }, () => "row"));
      await Promise.all((await imports.take({ max: 41 })).map((message) => message.nack({ dead: true, reason: "bad row" })));
    }
    await page.goto(`${server.url}/ns/shop/console/queues/imports`);
    await page.getByText("cover 200 of 205 messages").waitFor();
    await button("Show later").click();
    await page.getByText("cover 5 of 205 messages").waitFor();
    expect(await button("Show later").isDisabled()).toBe(true);
    expect(errors).toEqual([]);
  },
);
