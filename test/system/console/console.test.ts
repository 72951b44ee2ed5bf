/**
 * The web console in a real browser, with a cluster of three members, one of which is killed.
 * The tests share the browser and the cluster. Each has its own browser context, and passes alone.
 */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import type { Route } from "playwright-core";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { WAIT_TIMEOUT_MS } from "../../support/runner/wait-timeout.ts";
import { chromiumProgram } from "../../support/programs/chromium.ts";
import type { ClusterMember } from "../../support/servers/start-cluster.ts";
import { PROJECT_ROOT } from "../../support/servers/start-quorate.ts";
import { accessSuite } from "./access.ts";
import { daySuite } from "./day.ts";
import { keysSuite } from "./keys.ts";
import { incidentSuite } from "./incident.ts";
import { ConsoleLab } from "./lab.ts";
import { pastSuite } from "./past.ts";
import { recipesSuite } from "./recipes.ts";
import { addSampleServices, fillRemainingPages, fillWithSamples } from "./sample.ts";
import { longValuesSuite } from "./long-values.ts";
import { truthSuite } from "./truth.ts";

/** Evaluated in the page, because its security policy allows no other scripts. */
const AXE = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");

/** Whether to update the screenshots of the manual. */
const SCREENSHOTS = process.env["QUORATE_TEST_SCREENSHOTS"] === "yes";

type Appearance = "light" | "dark";

/** Every page with some content, and the appearance of its screenshot in the manual, if there is one. */
const PLACES: readonly { readonly place: string; readonly picture?: Appearance }[] = [
  { place: "overview", picture: "dark" },
  { place: "incident" },
  { place: "timeline" },
  { place: "members" },
  { place: "backups" },
  { place: "keys/tree/" },
  { place: "keys/list/app%2F" },
  { place: "keys/live/" },
  { place: "keys/search/needle" },
  { place: "keys/key/app%2Ffeatures" },
  { place: "past" },
  { place: "past/keys/app%2F" },
  { place: "past/key/app%2Ffeatures" },
  { place: "past/config" },
  { place: "past/services" },
  { place: "past/locks" },
  { place: "past/deleted" },
  { place: "leases" },
  { place: "locks" },
  { place: "services", picture: "light" },
  { place: "queues" },
  { place: "queues/welcome-mails" },
  { place: "schedules" },
  { place: "config" },
  { place: "config/web" },
  { place: "access/users" },
  { place: "access/roles" },
  { place: "access/tokens" },
];

/** Buttons that change nothing. They are available in read-only mode. */
const READ_ONLY_BUTTONS = [
  "Copy as curl",
  "Show earlier",
  "Take a backup",
  "Next",
  "Previous",
  "Pause",
  "Clear",
  "Search",
  "Show earlier versions",
  "Download",
  "Show",
  "Copy",
  "Save as a file",
  /ago$/,
  "yesterday",
  /^\d+ \w+$/,
];

const PICTURE = { width: 1200, height: 540 };
const PHONE = { width: 390, height: 844 };

const title = `the console${chromiumProgram === undefined ? " (there is no chromium on this machine)" : ""}`;

describe.skipIf(chromiumProgram === undefined)(title, () => {
  let lab: ConsoleLab;
  beforeAll(async () => {
    lab = await ConsoleLab.start();
  });
  afterAll(() => lab?.stop());
  ConsoleLab.usePagePerTest(() => lab);

  test("serves the page for every path, and its files with permanent caching", async () => {
    const reply = await fetch(`${lab.url}/console/any/place`);
    expect(reply.headers.get("content-security-policy")).toContain("default-src 'none'");
    const [, file = ""] = /"([^"]*assets\/main-\w+\.js)"/.exec(await reply.text()) ?? [];
    expect((await fetch(new URL(file, reply.url))).headers.get("cache-control")).toContain("immutable");
    const [, icon = ""] = /"([^"]*assets\/icon-\w+\.svg)"/.exec(await (await fetch(`${lab.url}/console`)).text()) ?? [];
    expect((await fetch(new URL(icon, `${lab.url}/console`))).headers.get("content-type")).toBe("image/svg+xml");
    expect((await fetch(`${lab.url}/console/assets/other.js`)).status).toBe(404);
    expect((await fetch(`${lab.url}/console`, { method: "POST" })).status).toBe(405);
  });

  /**
   * Number of status requests that the page has sent to a member when it first shows a new leader, whichever that is: on a busy machine, there
   * may be another one by then.
   */
  const pollsUntilLeaderAfter = (former: string, { url }: ClusterMember): Promise<number> =>
    lab.page.evaluate(
      ([row, asked]) =>
        new Promise<number>((resolve) => {
          performance.clearResourceTimings();
          const look = (): void => {
            if (document.querySelector(row) === null) return;
            observer.disconnect();
            resolve(performance.getEntriesByName(asked).length);
          };
          const observer = new MutationObserver(look);
          observer.observe(document.body, { subtree: true, childList: true, attributes: true });
          look();
        }),
      [`tr[data-role=leader]:not([data-member="${former}"])`, `${url}/v3/maintenance/status?serializable`] as const,
    );

  test("leadership is transferred, and the page shows the new leader after the old one, which served the page, was killed", async () => {
    const { cluster, page } = lab;
    for (const name of lab.killed) await lab.restart(name);
    const before = await cluster.untilLeader();
    const leader = cluster.members.find(({ name }) => name !== before)!;
    await page.goto(`${leader.url}/console/members`);
    await page.locator(`tr[data-role=leader][data-member="${before}"]`).waitFor();
    await lab.confirm(lab.button("Make leader …", page.locator(`tr[data-member="${leader.name}"]`)), "Make leader");
    await page.locator(`tr[data-role=leader][data-member="${leader.name}"]`).waitFor();
    // At that moment, the others may not know their new leader yet, so that the page asks no one else.
    const ofOthers = (url: string): boolean =>
      cluster.members.some((one) => one !== leader && url === `${one.url}/v3/maintenance/status?serializable`);
    const hide = async (route: Route): Promise<void> => {
      const response = await route.fetch();
      const { leader: _, ...json } = (await response.json()) as Record<string, unknown>;
      await route.fulfill({ response, json });
    };
    await page.route(({ href }) => ofOthers(href), hide);
    for (let n = 0; n < 6; n++) await page.waitForResponse((response) => ofOthers(response.url()));
    await lab.kill(leader.name);
    await page.unrouteAll({ behavior: "ignoreErrors" });
    const next = await cluster.untilLeader(cluster.members.map(({ name }) => name).filter((name) => name !== leader.name));
    // The page should notice within two seconds, which are four requests. Counting them works on a busy machine, too.
    expect(await pollsUntilLeaderAfter(leader.name, cluster.member(next))).toBeLessThanOrEqual(4);
    await page.locator(`tr[data-role=down][data-member="${leader.name}"]`).waitFor();
    await page.locator(".state.live").waitFor();
  });

  const violations = async (...rules: string[]): Promise<unknown[]> => {
    const { page } = lab;
    const isLoaded = await page.evaluate(() => "axe" in globalThis);
    if (!isLoaded) await page.evaluate(AXE);
    // Describing each element that passes takes longer than checking it.
    const options = { runOnly: rules, resultTypes: ["violations"] };
    const found = await page.evaluate(`axe.run(document, ${JSON.stringify(options)}).then(({ violations }) => ({ violations }))`);
    return (found as { violations: { id: string; nodes: { html: string }[] }[] }).violations.map(({ id, nodes }) => [id, nodes[0]!.html]);
  };

  // These tests only read, so they share their data.
  describe("with sample data", () => {
    const samples = new AbortController();
    beforeAll(async () => {
      await lab.ensureOneMemberDown();
      await fillRemainingPages(lab);
      await fillWithSamples(lab, samples.signal);
    });
    afterAll(async () => {
      samples.abort();
      await lab.reset();
    });

    test("the overview shows what needs attention", async () => {
      const { page } = lab;
      await lab.open("overview");
      const attention = page.getByRole("region", { name: "Needs attention" });
      await attention.getByText(/cannot be reached from m\d\. The cluster cannot lose another member\./).waitFor();
      await attention.getByText("are waiting for each other").waitFor();
      await attention.getByText("3 instances: 1 critical").waitFor();
      await attention.getByText("3 consumers: 1 outdated").waitFor();
      await attention.getByRole("link", { name: "welcome-mails" }).click();
      expect(page.url()).toMatch(/\/console\/queues\/welcome-mails$/);
    });

    test.each(PLACES)(
      "$place keeps WCAG 2.1 AA, light and dark, fits on a phone, and changes nothing in read-only mode",
      { timeout: 6 * WAIT_TIMEOUT_MS }, // checking the contrast of a long timeline takes minutes on a busy machine
      async ({ place, picture }) => {
        const { page } = lab;
        await lab.open(place);
        await page.locator("main :is(table, textarea, .chart, .timeline-events, .button, .nothing:not(.loading))").first().waitFor();
        await page.waitForFunction(() => document.querySelector("main .loading") === null); // it fades in, with less contrast until then
        for (const look of ["light", "dark"] as const) {
          await page.getByLabel("Appearance").selectOption(look);
          if (SCREENSHOTS && look === picture) await photograph(place, look);
          // All other rules have the same result in both appearances.
          const rules = look === "light" ? ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa"] : ["color-contrast"];
          expect(await violations(...rules), look).toEqual([]);
        }
        await page.setViewportSize(PHONE);
        expect(await page.evaluate(() => document.documentElement.scrollWidth - innerWidth)).toBeLessThanOrEqual(0);
        await lab.button("Menu").click(); // on a phone, the menu contains the settings
        await page.getByLabel("Read-only").check();
        const names = await page.locator("main button").allTextContents();
        expect(
          names.filter(
            (name) => !READ_ONLY_BUTTONS.some((pattern) => (typeof pattern === "string" ? pattern === name : pattern.test(name))),
          ),
        ).toEqual([]);
        expect(await page.locator("main textarea:not([readonly])").count()).toBe(0);
      },
    );

    /** Takes a screenshot when the page has settled. Charts need some values first. */
    const photograph = async (place: string, look: Appearance): Promise<void> => {
      const { page } = lab;
      const points = (): Promise<number> =>
        page.evaluate(() => document.querySelector("polyline")?.getAttribute("points")?.split(" ").length ?? 0);
      for (let n = 0; place === "overview" && (await points()) < 10; n++) await lab.put("busy", String(n));
      if (place === "services") await addSampleServices(lab);
      await page.getByRole("status").getByText("live").waitFor();
      await page.waitForFunction(() => [...document.querySelectorAll("td span")].every((cell) => cell.textContent !== "…")); // countdowns
      await page.setViewportSize(PICTURE);
      const clip = { x: 0, y: 0, ...PICTURE, ...(place === "services" && { height: 376 }) };
      await page.screenshot({ path: join(PROJECT_ROOT, "docs", "console", `${place}-${look}.png`), clip });
    };
  });

  describe("from an empty store", () => {
    beforeEach(async ({ onTestFinished }) => {
      // This runs after the page is closed, which then cannot write any more.
      onTestFinished(() => lab.reset());
      await lab.ensureOneMemberDown();
    });

    test("lists its keyboard shortcuts, and changes its appearance", async () => {
      const { page } = lab;
      await lab.open("members");
      await page.locator("tr[data-role=leader]").waitFor();
      await page.keyboard.press("?");
      await page.getByRole("dialog", { name: "Keyboard" }).waitFor();
      await page.keyboard.press("Escape");
      await page.getByRole("dialog").waitFor({ state: "detached" });
      await page.keyboard.press("g");
      await page.keyboard.press("o");
      await page.getByRole("heading", { name: "Overview" }).waitFor();
      await page.getByLabel("Appearance").selectOption("dark");
      expect(await page.evaluate(() => document.documentElement.dataset["theme"])).toBe("dark");
    });

    test("charts show the load and response time of a member", async () => {
      const { page } = lab;
      await lab.open("overview");
      await page.locator('[data-tile="Members responding"]').getByText("2 of 3").waitFor();
      const shown = (name: string) => page.locator(`[data-chart="${name}"] figcaption strong`);
      await lab.whileWriting("busy", async () => {
        for (const name of ["Requests", "Log entries applied"])
          await shown(name)
            .getByText(/^[1-9]\d{1,}\/s$/)
            .waitFor();
        await shown("Response time")
          .last()
          .getByText(/^[\d.]+ ms$/)
          .waitFor();
      });
    });

    test("an alarm is shown, and can be disarmed after a confirmation", async () => {
      const { page } = lab;
      const { members } = (await lab.v3("cluster/member/list", {})) as { members: { ID: string }[] };
      await lab.v3("maintenance/alarm", { action: "ACTIVATE", memberID: members[0]!.ID, alarm: "NOSPACE" });
      await lab.open("members");
      await lab.confirm(lab.button("Disarm …"), "Disarm");
      await lab.button("Disarm …").waitFor({ state: "detached" });
      expect((await lab.v3("maintenance/alarm", { action: "GET" }))["alarms"] ?? []).toEqual([]);
      await page.getByText("Disarmed NOSPACE").waitFor();
    });

    keysSuite(() => lab);
    longValuesSuite(() => lab, violations);
    recipesSuite(() => lab);
    truthSuite(() => lab);
    incidentSuite(() => lab);
    pastSuite(() => lab);
    daySuite(() => lab);
    accessSuite(() => lab);
  });
});
