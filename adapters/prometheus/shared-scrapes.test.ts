import { expect, test } from "vitest";
import { sharedPage } from "./shared-scrapes.ts";

test("concurrent scrapes share a page, and none gets one that was started before it", async () => {
  let pages = 0;
  let during: Promise<string> | undefined;
  const scrape = sharedPage(async () => {
    const page = ++pages;
    during ??= scrape();
    if (page === 3) throw new Error("broken");
    return String(page);
  });
  expect(await Promise.all([scrape(), scrape(), scrape()])).toEqual(["1", "1", "1"]);
  expect(await during).toBe("2");
  await expect(scrape()).rejects.toThrow("broken");
  expect(await scrape()).toBe("4");
});
