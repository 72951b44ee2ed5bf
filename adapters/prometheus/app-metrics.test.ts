import { Registry } from "prom-client";
import { expect, test } from "vitest";
import { segmentOf } from "../../core/recipes/names.ts";
import { addDownServices } from "./app-metrics.ts";
import { Page } from "./page.ts";

test("ten unknown services of a namespace are named, as text, and all are counted", async () => {
  const names = ['a "b"\\\n', ...Array.from({ length: 20 }, (_, n) => `made-up-${n}`)];
  const page = new Page(new Registry());
  addDownServices(page, async function* () {
    yield { namespace: "shop", down: [], short: [], unknown: names.map((name) => segmentOf(name)) };
  });
  const text = await page.render();
  const named = text.match(/^quorate_service_unknown\{.*/gm);
  expect(named).toHaveLength(10);
  expect(named).toContain(String.raw`quorate_service_unknown{name="a \"b\"\\\n",namespace="shop"} 1`);
  expect(text).toContain('quorate_services_unknown{namespace="shop"} 21');
});
