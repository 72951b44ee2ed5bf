/** The pages of docs/getting-started that begin in an empty folder. Runs as part of pack.test.ts, so that each package is built once. */
import { describe, expect, test } from "vitest";
import { blocksOf, commandsOf } from "../../docs/examples/session.ts";
import { FROM_EMPTY_FOLDER } from "../docs/empty-folder-pages.ts";
import { PAGES, type Page, codeBlocks } from "../docs/pages.ts";
import { readPage } from "./follow-page.ts";
import { LARGE_GUIDES, PLATFORM_GUIDES, testGuides, testReadmeApp } from "./test-guides.ts";

const pageAt = (wanted: string): Page => PAGES.find(({ path }) => path === wanted)!;
const samplesOf = (path: string): string[] => codeBlocks(pageAt(path)).map(({ code }) => code);

describe("getting started", () => {
  testGuides(FROM_EMPTY_FOLDER.filter((page) => !PLATFORM_GUIDES.includes(page)));

  testReadmeApp(pageAt("README.md").text);

  test("the README has the app of the quick start, and installs it with the same commands", () => {
    const appOf = (path: string): string[] => samplesOf(path).filter((code) => /^(\/\/ (invoices|app)\.ts|npm init)/.test(code));
    expect(appOf("README.md")).toHaveLength(3);
    expect(appOf("README.md")).toEqual(appOf("docs/getting-started/quick-start.md"));
  });

  test("each sample of the testing guide is a file that the guide runs", () => {
    const guide = pageAt("docs/guides/testing.md");
    const samples = codeBlocks(guide).filter(({ language }) => language === "ts");
    const commands = samples.map(({ code }) => `node --test ${/^\/\/ (\S+)/.exec(code)?.[1]}`);
    expect(blocksOf(guide.text).map(({ code }) => code)).toEqual(commands);
  });

  test.each(FROM_EMPTY_FOLDER)("%s has no schedule in seconds, which could use up Cloudflare's free plan", (page) => {
    expect(readPage(page)).not.toMatch(/every: "\d+m?s"/);
  });

  test.each([...LARGE_GUIDES, "deno.md"])(
    "%s copies the tarballs, and runs its app with two commands and 30 lines of TypeScript",
    (page) => {
      const text = readPage(page);
      expect(commandsOf(blocksOf(text)[0]!.code)).toEqual([
        expect.stringMatching(/^mkdir vendor && cp /),
        expect.stringMatching(/^npm install /),
        expect.stringMatching(/^npx quorate dev -- /),
      ]);
      const lines = [...text.matchAll(/^```ts\n.*\n([^]*?)^```$/gm)].flatMap(([, code]) => code!.split("\n").filter(Boolean));
      expect(lines.length).toBeGreaterThan(0);
      expect(lines.length).toBeLessThanOrEqual(30);
    },
  );
});
