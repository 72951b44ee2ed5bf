import { expect, test } from "vitest";
import { consoleResponse } from "./console.ts";

test.each([200, 404])("an app's own assets, whose home page has the status %i, are not served as the console", async (status) => {
  const assets = { fetch: async () => new Response("<h1>my shop</h1>", { status }) };
  const reply = await consoleResponse(new Request("https://shop.example/console"), { name: "default", path: "/console", base: "" }, assets);
  expect([reply?.status, await reply?.text()]).toEqual([503, expect.stringContaining("CONSOLE are not the files of dist/console")]);
});
