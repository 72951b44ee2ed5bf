/** Runs the batch loops that the documentation shows, with one message that always fails among nine healthy ones. */
import { readFileSync } from "node:fs";
import { stripTypeScriptTypes } from "node:module";
import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { TestStore } from "../../testing/test-store.ts";

const read = (path: string): string => readFileSync(new URL(`../../docs/${path}`, import.meta.url), "utf8");

const LOOPS = {
  "the recipe's page": stripTypeScriptTypes(/### Process messages in batches.*?```ts\n(.*?)```/s.exec(read("recipes/queues.md"))![1]!),
  "the edge example": `${stripTypeScriptTypes(read("examples/queue/edge.ts")).replace("export default", "const edge =")} await edge.fetch();`,
};

test.each(Object.entries(LOOPS))("in %s, only the failing message becomes dead", async (_, code) => {
  await using store = await TestStore.start();
  const { q } = store.client();
  const mail = q.queue("mail");
  await store.run(mail.configure({ maxDeliveries: 2 }));
  await store.run(mail.putAll(["a", "b", "c", "bad", "d", "e", "f", "g", "h", "i"]));
  const sent: string[] = [];
  const send = (value: string): void => {
    if (value === "bad") throw new Error("no such recipient");
    sent.push(value);
  };
  const console = { log: (_text: string, value: string) => send(value) };
  const globals = { Response, connect: () => q, fromEnv: () => q, send, console };
  for (let run = 0; run < 2; run++) {
    await store.run(runInNewContext(`(async () => { ${code.replace(/^import .*$/gm, "")} })()`, globals) as Promise<void>);
    await store.advance(2_000);
  }
  expect(sent.join("")).toBe("abcdefghi");
  expect(await store.run(mail.state())).toMatchObject({ visible: 0, delayed: 0, inFlight: 0, dead: 1 });
});
