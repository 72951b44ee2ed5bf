import { expect, onTestFinished, test } from "vitest";
import { RecipeLab } from "../../../../../test/helpers/recipe-lab.ts";
import { ascii } from "../../../../bytes/bytes.ts";
import { enqueue } from "../../../../recipes/queues/queue.ts";
import { QueueWaiters } from "./queue-waiters.ts";
import type { V1Services } from "../../framework/services.ts";

test("a finished request leaves the wait queue, so that the message goes to the next one", async () => {
  const lab = await RecipeLab.start();
  onTestFinished(() => lab.close());
  const { context } = lab.client();
  const [waiters, services] = [new QueueWaiters(), { after: () => () => {} } as unknown as V1Services];
  const clients = Array.from({ length: 3 }, () => new AbortController());
  const wait = { key: "q", context, name: "q", options: { pop: true }, waitMs: 60_000 };
  const got = clients.map(({ signal }) =>
    waiters.take(services, wait, signal).then(
      (taken) => taken?.messages.length,
      (error: unknown) => error,
    ),
  );
  clients[1]!.abort("gone");
  await lab.run(enqueue(context, "q", [ascii("a"), ascii("b")]));
  expect(await lab.run(Promise.all(got))).toEqual([1, "gone", 1]);
});

test("a message that is removed as it is taken is not lost if the wait ends meanwhile", async () => {
  const lab = await RecipeLab.start();
  onTestFinished(() => lab.close());
  const client = lab.client();
  const { context } = client;
  await lab.run(enqueue(context, "q", [ascii("a")]));
  client.latencyMs = () => 10;
  const after = (ms: number, call: () => void): (() => void) => {
    let isEnded = false;
    void context.host.sleep(ms).then(() => isEnded || call());
    return () => void (isEnded = true);
  };
  const wait = { key: "q", context, name: "q", options: { pop: true }, waitMs: 5 };
  const take = () => lab.run(new QueueWaiters().take({ after } as unknown as V1Services, wait, new AbortController().signal));
  expect([(await take())?.messages.length, await take()]).toEqual([1, undefined]);
});
