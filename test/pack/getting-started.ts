/** The pages of docs/getting-started that begin in an empty folder. Runs as part of pack.test.ts, so that each package is built once. */
import { describe, expect, test } from "vitest";
import { type Block, blocksOf, commandsOf } from "../../docs/examples/session.ts";
import { FROM_EMPTY_FOLDER } from "../docs/empty-folder-pages.ts";
import { PAGES, codeBlocks } from "../docs/pages.ts";
import { followPage, readPage, step } from "./follow-page.ts";
import { INSTALL_MS, packedClient, packedServer } from "./install.ts";
import { save } from "./next-caching.ts";
import { LARGE_GUIDES, PLATFORM_GUIDES, testGuides } from "./test-guides.ts";

/** Runs the guide's tests without variables, and with those of the running app, whose store they must not touch. */
function testsOfGuide(): Block[] {
  const blocks = codeBlocks(PAGES.find(({ path }) => path === "docs/guides/testing.md")!);
  const run = "node --test --test-reporter=tap app.test.ts";
  return [
    save("app.test.ts", blocks.map(({ code }) => code).join("\n")),
    step(run, "…# pass 4\n# fail 0…"),
    step(`export $(cat .quorate/.env)\n${run}`, "…# pass 4\n# fail 0…"),
    step("npx quorate get last-invoice --print-value-only", "1"),
  ];
}

describe("getting started", () => {
  testGuides(FROM_EMPTY_FOLDER.filter((page) => !PLATFORM_GUIDES.includes(page)));

  test("the app of the README works as written, and passes the tests of the testing guide", { timeout: 4 * INSTALL_MS }, () =>
    followPage("../../README.md", {
      tarballs: [packedServer().tarball, packedClient().tarball],
      after: [step("curl -XPOST http://127.0.0.1:3000/orders", '{"invoice":1}…sending invoice 1…'), ...testsOfGuide()],
    }),
  );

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
