/** The commands and IDs that the console of a namespace shows do the right thing in a shell, with authentication on. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Locator } from "playwright-core";
import { describe, expect, test } from "vitest";
import { chromiumProgram } from "../../support/programs/chromium.ts";
import { tempDir } from "../../support/host/temp-dir.ts";
import { ShopLab } from "./shop-lab.ts";

describe.skipIf(chromiumProgram === undefined)("pasted into a shell", () => {
  const lab = new ShopLab();
  const commandIn = (within: Locator): Promise<string> => within.locator(".command code").innerText();
  const run = async (line: string, options?: Parameters<ShopLab["paste"]>[1]): Promise<string> => {
    const { code, stdout, stderr } = await lab.paste(line, options);
    expect(code, `${line}\n${stderr}`).toBe(0);
    return stdout;
  };

  test("the restore command takes the namespace's keys from a backup of the cluster", async () => {
    const directory = tempDir("backup");
    await lab.main.put("secret", "of the default store");
    await lab.shop.put("price", "1");
    await run(`quorate snapshot save FILE --endpoints ${lab.main.url} --user root`, { directory });
    await lab.shop.put("price", "2");
    await lab.open("backups");
    await run(await commandIn(lab.page.locator("[data-restore]")), { directory });
    expect(await lab.shop.keys()).toEqual({ price: "1" });

    await lab.shop.put("price", "3");
    const partial = await commandIn(lab.page.locator("p", { hasText: "only some keys" }));
    await run(partial.replace("PREFIX", "''"), { directory });
    expect(await lab.shop.keys()).toEqual({ price: "1" });
  });

  test("the restore command for a backup from the page runs unchanged", async () => {
    const directory = tempDir("backup");
    await lab.shop.put("price", "4");
    await lab.open("backups");
    const [download] = await Promise.all([lab.page.waitForEvent("download"), lab.button("Take a backup").click()]);
    await download.saveAs(join(directory, download.suggestedFilename()));
    await lab.shop.put("price", "5");
    await run(await commandIn(lab.page.locator("[data-restore=taken]")), { directory });
    expect(await lab.shop.keys()).toEqual({ price: "4" });
  });

  test.each([
    ["queues", "mails"],
    ["config", "shop"],
    ["schedules", "nightly"],
  ])("the example on the empty page %s fills it", async (place, name) => {
    await lab.open(place);
    await run(await commandIn(lab.page.locator(".empty")));
    await lab.page.getByRole("rowheader", { name }).waitFor();
  });

  test.each([`it's "$HOME" \`id\``, "-x y"])("the example for the service %s registers it, with a token", async (name) => {
    await lab.open(`services/${encodeURIComponent(name)}`, lab.appToken);
    const directory = tempDir("register");
    // The command keeps the instance registered until it is stopped.
    const line = `{ ${await commandIn(lab.page.locator(".empty"))} & } && until [ -e stop ]; do sleep 0.1; done; kill $!; wait`;
    const shown = lab.page.getByText("10.0.0.1:8080").waitFor();
    await Promise.all([run(line, { directory, token: lab.appToken }), shown.finally(() => writeFileSync(join(directory, "stop"), ""))]);
  });

  test("the ID of a dead letter retries it", async () => {
    await lab.addDeadLetters("letters", "one");
    await lab.open("queues/letters");
    const id = await lab.page.locator("tr[data-message=Dead] th").innerText();
    await run(`quorate queue dead retry letters ${id} --endpoints ${lab.shop.url} --user root`);
    await lab.page.locator("tr[data-message=Next]").getByText(id).waitFor();
  });

  test("the timeline and quorate timeline have requirements and retirements", async () => {
    const app = { authorization: `Bearer ${lab.appToken}` };
    for (const [method, path] of [
      ["PUT", "required-services/billing?min=2"],
      ["PUT", "retired-services/billing"],
      ["DELETE", "required-services/billing"],
    ] as const)
      expect((await lab.shop.fetch(method, `/v1/${path}`, undefined, app)).status).toBe(204);
    const texts = ["is no longer required", "is retired", "is required, with at least 2 usable instances"];
    for (const place of ["timeline", "timeline/billing?kind=service"]) {
      await lab.open(place, lab.appToken);
      const events = lab.page.locator("li[data-kind=service] p", { hasText: "billing" });
      await events.first().waitFor();
      // Not by root, who has only written the keys.
      expect(await events.allTextContents()).toEqual(texts.map((text) => `Services: billing ${text} by app`));
    }
    const printed = await run(`quorate timeline --endpoints ${lab.shop.url} --user root`);
    for (const text of texts) expect(printed).toContain(text);
  });

  test("the advice for an alarm acts on the namespace", async () => {
    await lab.shop.raise("CORRUPT");
    await lab.open("incident");
    await run(await commandIn(lab.page.locator("li", { hasText: "alarm disarm" })));
    expect(await lab.shop.alarms()).toEqual([]);
  });
});
