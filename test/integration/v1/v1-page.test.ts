import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { v1Document } from "../../../core/api/v1/framework/description.ts";
import { OPERATIONS } from "../../../core/api/v1/operations.ts";
import { V1_PAGE, v1Page } from "../../../scripts/pages/v1-page.ts";
import { type Components, Example, type Response } from "../../../scripts/pages/v1-replies.ts";

test("docs/reference/v1.md is up to date; otherwise run npm run docs:generate", () => {
  expect(readFileSync(V1_PAGE, "utf8")).toBe(v1Page());
});

test("a common parameter is described once, and again only where it means something else", () => {
  const page = v1Page();
  for (const name of ["idempotency-key", "quorate-guard", "serializable", "wait"])
    expect(
      page.split("\n").filter((line) => line.startsWith(`- \`${name}\``)),
      name,
    ).toHaveLength(1);
  expect(page).toContain("- `limit`: Limit of the semaphore.");
});

test("every example of a reply matches the schema of its operation", () => {
  const { paths, components } = v1Document("0") as unknown as {
    paths: Record<string, Record<string, { responses: Record<string, Response> }>>;
    components: { schemas: Components };
  };
  let checked = 0;
  for (const { method, path, replies } of OPERATIONS.map(({ build }) => build())) {
    const { responses } = paths[path.replace("*}", "}").replace("{mode}", "read")]![method.toLowerCase()]!;
    for (const [status, { schema }] of Object.entries(replies)) {
      if (schema === undefined) continue;
      const { value } = new Example(responses[status]!.content!["application/json"]!.schema, components.schemas);
      expect(schema.safeParse(value).error?.issues, `${method} ${path} ${status}`).toBeUndefined();
      checked++;
    }
  }
  expect(checked).toBeGreaterThan(100);
  const take = v1Page()
    .split("### ")
    .find((section) => section.startsWith("`POST /v1/queues/{name}/take`"));
  expect(take).toContain('- **200:** The messages. Body: `[{"id": ');
  expect(take).toContain("- **204:** There are no messages. No body.");
});
