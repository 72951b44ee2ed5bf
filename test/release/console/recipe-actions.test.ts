/** On the pages of recipes, an action does what its dialog has shown, and a list or text that is cut leads to the rest. */
import { describe, expect, test } from "vitest";
import { setTarget } from "../../../client/tiny.ts";
import { chromiumProgram } from "../../support/programs/chromium.ts";
import { untilTrue } from "../../support/servers/until-ready.ts";
import { ShopLab } from "./shop-lab.ts";

describe.skipIf(chromiumProgram === undefined)("the pages of recipes", () => {
  const lab = new ShopLab();
  const dialog = () => lab.page.getByRole("dialog");
  const v1 = <T>(method: string, path: string, body?: object): Promise<T> => lab.shop.json<T>(method, `/v1/${path}`, body);
  /** Opens a dialog, changes the store, and confirms. @returns the error in the dialog */
  const confirmAfter = async (trigger: string, label: string, change: () => Promise<unknown>): Promise<string> => {
    await lab.button(trigger).click();
    await change();
    await lab.button(label, dialog()).click();
    const error = await dialog().getByRole("alert").innerText();
    await lab.button("Cancel", dialog()).click();
    return error;
  };

  test.each([
    ["Retry all dead letters …", "Retry now", "Returned 2 messages to the queue.", 2],
    ["Purge dead letters …", "Purge", "Purged 2 messages.", 0],
  ])("%s applies to those that its dialog has counted", async (trigger, label, done, visible) => {
    await lab.addDeadLetters(label, "a", "b");
    await lab.open(`queues/${label}`);
    await lab.button(trigger).click();
    await lab.addDeadLetters(label, "c", "d", "e");
    await lab.button(label, dialog()).click();
    await lab.page.getByText(done).waitFor();
    expect(await lab.q.queue(label).state()).toMatchObject({ dead: 3, visible });
  });

  describe("stop and show the difference", () => {
    test("a schedule that has got another queue is not run", async () => {
      await v1("PUT", "schedules/digest", { every: "1h", queue: "drafts" });
      await lab.open("schedules");
      const error = await confirmAfter("Run now … digest", "Run now", () => v1("PUT", "schedules/digest", { every: "1h", queue: "sent" }));
      expect(error).toContain("it was active with the queue drafts, and is now active with the queue sent");
      expect(await lab.q.queue("sent").state()).toMatchObject({ visible: 0 });
    });

    test("a push target that has got another destination is not paused", async () => {
      await setTarget(lab.q, "hooks", { service: "old", path: "/in" });
      await lab.open("queues/hooks");
      const error = await confirmAfter("Pause …", "Pause", () => setTarget(lab.q, "hooks", { service: "new", path: "/in" }));
      expect(error).toContain("is now active with the destination new /in");
      expect(await v1("GET", "queues/hooks/target")).toMatchObject({ paused: false });
    });

    test("an instance that has moved is not removed, and a changed requirement stays", async () => {
      await v1("PUT", "services/api/a?ttl=1h", { address: "10.0.0.1" });
      await v1("PUT", "required-services/api");
      await lab.open("services/api");
      const moved = await confirmAfter("Remove …", "Remove", () => v1("PUT", "services/api/a?ttl=1h", { address: "10.0.0.2" }));
      expect(moved).toMatch(/was passing at 10.0.0.1 .* is now passing at 10.0.0.2/);
      const raised = await confirmAfter("Stop requiring …", "Stop requiring", () => v1("PUT", "required-services/api?min=3"));
      expect(raised).toContain("is now required with a minimum of 3");

      await lab.open("services");
      await lab.button("Require a service …").click();
      await dialog().getByLabel("Service", { exact: true }).fill("api");
      await lab.button("Require").click();
      await dialog().getByText("already required with a minimum of 3").waitFor();
      await v1("DELETE", "required-services/api");
    });
  });

  test("purging includes a dead letter whose last delivery has timed out", async () => {
    const queue = lab.q.queue("abandoned");
    await queue.configure({ maxDeliveries: 1 });
    await queue.put("a");
    await queue.take({ visibility: "1s" });
    await untilTrue(async () => (await queue.state()).dead === 1, { what: () => "the delivery times out" });
    await lab.open("queues/abandoned");
    await lab.button("Purge dead letters …").click();
    await lab.button("Purge").click();
    await lab.page.getByText("There are no dead letters.").waitFor();
  });

  test("a dead letter of 300 characters can be opened", async () => {
    const body = `${"x".repeat(293)}the end`;
    await lab.addDeadLetters("long", body);
    await lab.open("queues/long");
    await lab.button("Show all").click();
    expect(await dialog().locator("pre").innerText()).toBe(body);
  });

  test("a queue says that it has more messages, and leads to them", async () => {
    await lab.q.queue("many").putAll(Array.from({ length: 21 }, String));
    await lab.open("queues/many");
    const rows = lab.page.locator("[data-message=Next]");
    await expect.poll(() => rows.count()).toBe(20);
    await lab.button("More messages").click();
    await expect.poll(() => rows.count()).toBe(1);
  });

  test.each(["queues", "config"])("the list of %s continues after 50 names", async (place) => {
    const names = Array.from({ length: 51 }, (_, at) => `z/${100 + at}`);
    await Promise.all(names.map((name) => (place === "queues" ? lab.q.queue(name).put("a") : lab.q.config(name).set("a", 1))));
    await lab.open(place);
    const rows = lab.page.getByRole("rowheader", { name: "z/" });
    await rows.first().waitFor();
    const first = await rows.allInnerTexts();
    await lab.button("Next").click();
    await lab.page.getByRole("rowheader", { name: "z/150" }).waitFor();
    expect([...first, ...(await rows.allInnerTexts())]).toEqual(names);
    expect(await lab.button("Next").isDisabled()).toBe(true);

    await lab.page.keyboard.press("Control+k");
    await dialog().getByRole("combobox").fill("z/150");
    await lab.page.getByRole("option", { name: `Only the first 50 ${place}` }).click();
    await lab.page.getByRole("rowheader", { name: "z/100" }).waitFor();
  });

  describe("a value edited as YAML", () => {
    const STORED = '{"retries":3,"version":1.10,"rate":0.12345678901234567890}';
    const edit = async () => {
      await lab.shop.fetch("PUT", "/v1/config/app/limits", STORED);
      await lab.open("config/app");
      await lab.page.getByLabel("View as").selectOption("yaml");
      await lab.page.getByText("retries: 3").waitFor();
      await lab.button("Edit").click();
      return lab.page.getByLabel("New value (JSON or YAML)");
    };

    test("keeps its other numbers", async () => {
      const field = await edit();
      await field.fill((await field.inputValue()).replace("retries: 3", "retries: 4"));
      await lab.button("Publish").click();
      await lab.page.getByText("Published limits.").waitFor();
      const stored = await lab.shop.fetch("GET", `/v1/kv/${encodeURIComponent("/quorate/config/app/limits")}`);
      expect(await stored.text()).toBe(STORED.replace(":3", ":4"));
    });

    test("has a warning for another type, and an error for a missing value", async () => {
      const field = await edit();
      for (const [text, error] of Object.entries({ "": "a value is missing", '{"retries": 4, "timeout": }': "Invalid JSON" })) {
        await field.fill("retries:4");
        await lab.page.getByText("This replaces an object with a string").waitFor();
        await field.fill(text);
        await lab.page.getByText(error).waitFor();
        expect(await lab.button("Publish").isDisabled()).toBe(true);
      }
    });
  });

  test("the overview names the callers of an expired service, and its removal covers only the instances shown", async () => {
    const expire = async (id: string): Promise<void> => {
      await v1("PUT", `services/web/${id}?ttl=2s`, { address: "10.0.0.7" });
      const isListed = async () => JSON.stringify(await v1("GET", "expired-services")).includes(`"id":"${id}"`);
      await untilTrue(isListed, { what: () => `${id} expires` });
    };
    await expire("a");
    await lab.open("services/web");
    const error = await confirmAfter("Remove expired instances …", "Remove", () => expire("b"));
    expect(error).toContain("it was listed with a, and is now listed with b, a");

    await lab.shop.fetch("GET", "/v1/services/web/pick", undefined, { authorization: `Bearer ${lab.appToken}` });
    await lab.open("overview");
    await lab.page.getByRole("link", { name: /^web .*Last asked by user \S+ with token \S+ from 127.0.0.1/ }).waitFor();
  });
});
