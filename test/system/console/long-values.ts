/** Long values in the console. Their editor draws only what is in view. */
import { gzipSync } from "node:zlib";
import { describe, expect, test } from "vitest";
import type { ConsoleLab } from "./lab.ts";

/** Length of texts that are proportional to a value of a megabyte. */
const LARGE = 500_000;
/** More than fits on the screen, and much less than such a value has. */
const DRAWN_MAX = { lines: 200, characters: 50_000 };
/** Compressed size of all that the browser loads for the first page. */
const FIRST_VIEW_BYTES_MAX = 105_000;

const LINE = '{"name": "a line of text", "n": 1}\n';
const megabyteOf = (part: string): string => part.repeat(Math.ceil(1_000_000 / Buffer.byteLength(part)));

/** @param violations returns the accessibility violations of the current page */
export function longValuesSuite(lab: () => ConsoleLab, violations: (...rules: string[]) => Promise<unknown[]>): void {
  const editor = () => lab().page.getByRole("textbox", { name: "Value" });
  const open = async (key: string, value: string | Uint8Array): Promise<void> => {
    await lab().put(key, value);
    await lab().open(`keys/key/${encodeURIComponent(key)}`);
    await editor().focus();
    await lab().page.keyboard.press("Control+Home");
  };
  const expectFewDrawn = async (): Promise<void> => {
    const drawn = await editor().evaluate((content) => ({
      lines: content.querySelectorAll(".cm-line").length,
      characters: content.textContent.length,
    }));
    expect(drawn.lines).toBeGreaterThan(0);
    expect(drawn.lines).toBeLessThan(DRAWN_MAX.lines);
    expect(drawn.characters).toBeLessThan(DRAWN_MAX.characters);
  };
  const save = async (): Promise<void> => {
    await lab().page.keyboard.press("Control+s");
    await lab().button("Discard").waitFor({ state: "detached" });
  };
  const expectValue = async (key: string, value: string): Promise<void> => {
    const stored = await lab().valueOf(key);
    if (stored === value) return;
    let at = 0;
    while (stored[at] === value[at]) at++;
    // Not the whole texts, because a report of their difference takes minutes.
    expect(stored.slice(at, at + 50), `at ${at} of ${value.length}`).toBe(value.slice(at, at + 50));
  };

  describe("long values", () => {
    test("only visible lines are drawn, and a save changes only what was typed", async () => {
      const { page } = lab();
      const text = `first\r\n${megabyteOf("\tone\r\ntwo  \n\u2028three\rשלום עולם\x1b\ufeff\n\n")}`;
      await open("long/lines", text);
      await page.keyboard.type("a");
      await expectFewDrawn();
      await page.keyboard.press("Control+End");
      await page.keyboard.type("  b");
      await page.keyboard.press("Enter");
      await page.keyboard.type("c");
      await expectFewDrawn();
      await save();
      await expectValue("long/lines", `a${text}  b\r\nc`);
    });

    test("only a part of a very long line is drawn", async () => {
      const { page } = lab();
      const text = megabyteOf('{"name": "one line", "of": ["text"]}, ');
      await open("long/line", text);
      await page.keyboard.type("a");
      await expectFewDrawn();
      await page.keyboard.press("Control+End");
      await page.keyboard.type("b");
      await expectFewDrawn();
      await save();
      await expectValue("long/line", `a${text}b`);
    });

    test("binary values are edited as base64", async () => {
      const { page } = lab();
      const bytes = Uint8Array.from({ length: 1_000_000 }, (_, at) => (at * 7) ^ (at >> 8));
      await open("long/binary", bytes);
      await page.getByText("Binary value, 1,000,000 bytes").waitFor();
      await page.keyboard.type("AP7/");
      await expectFewDrawn();
      await save();
      const { kvs } = (await lab().v3("kv/range", { key: btoa("long/binary") })) as { kvs: { value: string }[] };
      expect(kvs[0]!.value === Buffer.from([0, 254, 255, ...bytes]).toString("base64")).toBe(true);
    });

    test("typing does nothing with the whole text until it is saved", async () => {
      const { page } = lab();
      const text = megabyteOf(LINE);
      await open("long/typed", text);
      await page.keyboard.type("a"); // the first letter creates the draft
      await lab().button("Discard").waitFor();
      // Counts operations on large strings.
      await page.evaluate((large) => {
        const counts: string[] = [];
        Object.assign(globalThis, { counts });
        const count = (owner: object, name: string): void => {
          const own = (owner as Record<string, (...args: unknown[]) => unknown>)[name]!;
          Object.assign(owner, {
            [name]: function (this: unknown, ...args: unknown[]) {
              const result = own.apply(this, args);
              const isLarge = (one: unknown): boolean => (typeof one === "string" || one instanceof String) && one.length > large;
              if ([this, result, ...args].some(isLarge)) counts.push(name);
              return result;
            },
          });
        };
        for (const name of ["parse", "stringify"]) count(JSON, name);
        for (const name of ["btoa", "atob"]) count(globalThis, name);
        for (const name of ["split", "replace", "replaceAll", "match", "matchAll", "slice"]) count(String.prototype, name);
        count(Array.prototype, "join");
        count(TextEncoder.prototype, "encode");
      }, LARGE);
      const counted = (): Promise<string[]> => page.evaluate(() => (globalThis as unknown as { counts: string[] }).counts);
      await page.keyboard.type("bc");
      await editor().getByText("abc{").waitFor();
      expect(await counted()).toEqual([]);
      await save();
      expect((await counted()).length).toBeGreaterThan(0);
      await expectValue("long/typed", `abc${text}`);
    });

    test("drafts, conflicts, differences and formatting work as for short values", async () => {
      const { page } = lab();
      const text = megabyteOf(LINE);
      await open("long/draft", text);
      await page.keyboard.type("x");
      await page.keyboard.press("Backspace");
      await lab().button("Discard").waitFor({ state: "detached" }); // nothing has changed
      await page.keyboard.type("mine");
      await page.getByRole("link", { name: "Services" }).click();
      await page.getByRole("navigation", { name: "Unsaved changes" }).getByRole("link", { name: "long/draft" }).click();
      await editor().getByText("mine{").waitFor();
      await lab().button("Show unsaved changes").click();
      await page.locator(".diff ins").getByText("mine{").waitFor();
      await lab().put("long/draft", `[${LINE.trim().concat(",").repeat(5_000)}12345678901234567890]`);
      await page.getByText("this key was changed").waitFor();
      expect(await lab().button("Save").isDisabled()).toBe(true);
      await lab().button("Use theirs").click();
      await editor().getByText("[{").waitFor();
      await lab().button("Format").click();
      await editor()
        .getByText(/^ {4}"name": "a line of text",$/)
        .first()
        .waitFor();
      await editor().focus();
      await save();
      const formatted = `[\n${'  {\n    "name": "a line of text",\n    "n": 1\n  },\n'.repeat(5_000)}  12345678901234567890\n]`;
      await expectValue("long/draft", formatted);
    });

    test("a field whose text gets long keeps the focus and the cursor", async () => {
      const { page } = lab();
      const words = " and long".repeat(10_000);
      await lab().put("long/grown", "short");
      await lab().open("keys/key/long%2Fgrown");
      await editor().focus();
      await page.keyboard.press("Control+End");
      await page.keyboard.insertText(words); // without line breaks, because browsers insert each on its own
      await page.locator("main textarea").waitFor({ state: "detached" });
      await page.keyboard.type("end");
      await expectFewDrawn();
      await save();
      await expectValue("long/grown", `short${words}end`);
    });

    test("the editor is used with the keyboard alone, and keeps WCAG 2.1 AA", async () => {
      const { page } = lab();
      const text = `${megabyteOf(LINE)}needle`;
      await open("long/keys", text);
      await page.keyboard.type("g"); // neither letters nor signs are shortcuts here
      await page.keyboard.type("o?/");
      await editor().getByText("go?/{").waitFor();
      await page.keyboard.press("Control+k");
      await page.getByRole("dialog").waitFor();
      await page.keyboard.press("Escape");
      await page.getByRole("dialog").waitFor({ state: "detached" });
      await page.keyboard.type("1"); // the focus is back
      await editor().getByText("go?/1{").waitFor();
      await page.keyboard.press("Control+f");
      const find = page.getByRole("textbox", { name: "Find" });
      await find.fill("needle");
      await find.press("Shift"); // the search begins when a key is released
      await find.press("Enter");
      await editor().getByText("needle").waitFor();
      for (const look of ["light", "dark"]) {
        await page.getByLabel("Appearance").selectOption(look);
        expect(await violations("wcag2a", "wcag2aa", "wcag21a", "wcag21aa"), look).toEqual([]);
      }
      await editor().focus();
      await page.keyboard.press("Escape"); // closes the search
      await page.getByRole("textbox", { name: "Find" }).waitFor({ state: "detached" });
      await page.keyboard.press("Tab");
      expect(await page.evaluate(() => document.activeElement?.tagName)).toBe("INPUT"); // the options below the value
      await page.keyboard.press("Shift+Tab");
      await save();
      await expectValue("long/keys", `go?/1${text}`);
      await page.getByLabel("Read-only").check();
      await editor().focus();
      await page.keyboard.type("x");
      expect(await editor().getAttribute("aria-readonly")).toBe("true");
      expect(await page.getByText("go?/1").count()).toBe(1);
    });

    test("configuration values are published from the same editor", async () => {
      const { page } = lab();
      const path = "config/document/list";
      const list = Array.from({ length: 20_000 }, (_, at) => `item ${at}`);
      await fetch(`${lab().url}/v1/${path}`, { method: "PUT", body: JSON.stringify(list) });
      await lab().open("config/document");
      await lab().button("Edit").click();
      const field = page.getByRole("textbox", { name: "New value (JSON or YAML)" });
      await field.focus();
      await page.keyboard.press("Control+Home");
      await page.keyboard.press("ArrowRight");
      await page.keyboard.type('"first",');
      await lab().button("Show unsaved changes").click();
      await page.locator(".diff ins").getByText('"first"').waitFor();
      await lab().button("Publish").click();
      await page.locator(".cm-content").waitFor({ state: "detached" });
      expect(await (await fetch(`${lab().url}/v1/${path}`)).json()).toEqual(["first", ...list]);
    });

    test("the editor is not loaded with the first page, which stays small", async () => {
      const { page } = lab();
      await lab().put("long/not", "short");
      await lab().open("keys/key/long%2Fnot");
      await page.getByLabel("Value").waitFor();
      // What follows the load event is fetched in advance, in case the member is lost.
      const files = await page.evaluate(() => {
        const { loadEventStart } = performance.getEntriesByType("navigation")[0] as PerformanceNavigationTiming;
        return performance.getEntriesByType("resource").flatMap(({ name, startTime }) => (startTime < loadEventStart ? [name] : []));
      });
      const assets = files.filter((name) => name.includes("/console/assets/"));
      const contents = await Promise.all(assets.map(async (url) => Buffer.from(await (await fetch(url)).arrayBuffer())));
      expect(contents.length).toBeGreaterThan(1);
      expect(contents.reduce((sum, content) => sum + gzipSync(content).length, 0)).toBeLessThan(FIRST_VIEW_BYTES_MAX);
      expect(contents.filter((content) => content.includes("cm-content"))).toEqual([]);
    });
  });
}
