import { expect, onTestFinished, test } from "vitest";
import { RecipeLab } from "../../../test/helpers/recipe-lab.ts";
import { ascii } from "../../bytes/bytes.ts";
import { enqueue } from "../../recipes/queue.ts";
import { QueueTakes } from "./queue-takes.ts";

test("a request whose client leaves before its turn takes no message", async () => {
  const lab = await RecipeLab.start();
  onTestFinished(() => lab.close());
  const { context } = lab.client();
  await lab.run(enqueue(context, "q", [ascii("a"), ascii("b")]));
  const [takes, leaving] = [new QueueTakes(), new AbortController()];
  const asked = [undefined, leaving.signal, undefined].map((signal) => takes.take("", context, "q", { pop: true, signal }));
  leaving.abort("gone");
  const got = asked.map((one) => one.then(({ messages }) => messages.length).catch((error: unknown) => error));
  expect(await lab.run(Promise.all(got))).toEqual([1, "gone", 1]);
});
