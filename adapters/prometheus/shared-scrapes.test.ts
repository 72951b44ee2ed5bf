import { expect, test } from "vitest";
import { sharedPage } from "./shared-scrapes.ts";

test("requests at the same time share a page, and none gets one that was begun before it", async () => {
  let pages = 0;
  let during: Promise<string> | undefined;
  const ask = sharedPage(async () => {
    const page = ++pages;
    during ??= ask();
    if (page === 3) throw new Error("broken");
    return String(page);
  });
  expect(await Promise.all([ask(), ask(), ask()])).toEqual(["1", "1", "1"]);
  expect(await during).toBe("2");
  await expect(ask()).rejects.toThrow("broken");
  expect(await ask()).toBe("4");
});
