/** The `quorate queue` commands, as an operator uses them. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type FullClient, connect } from "../../../client/all.ts";
import { QUORATE_SCRIPT, startQuorate } from "../../support/servers/start-quorate.ts";
import type { ServerProcess } from "../../support/servers/start-server.ts";

let server: ServerProcess;
let q: FullClient;
beforeAll(async () => {
  server = await startQuorate();
  q = connect(server.url);
});
afterAll(() => server.stop());

const quorate = async (words: string): Promise<string> =>
  (await promisify(execFile)(process.execPath, [QUORATE_SCRIPT, ...words.split(" "), "--endpoints", server.url])).stdout;

test("deletes the named queue, and no other", async () => {
  for (const name of ["mails", "mails2"]) await q.queue(name).put("hello");
  expect(await quorate("queue delete mails")).toBe("Queue mails deleted\n");
  expect([await q.queue("mails").state(), await q.queue("mails2").state()]).toMatchObject([{ visible: 0 }, { visible: 1 }]);
});

test("says why a message waits, given its ID or its group", async () => {
  const queue = q.queue("orders");
  const [failing, blocked] = await queue.putAll(["first", "second"], { group: "ann" });
  await (await queue.take())[0]!.nack({ delay: "1h" });
  const why = `the message ${failing} ahead of it in its group, which has failed and waits for a retry`;
  expect(await quorate(`queue show orders ${blocked}`)).toContain(`state: visible\nwaits for: ${why}`);
  expect((await quorate("queue messages orders --group ann")).trim().split("\n")).toEqual([
    expect.stringContaining(`${failing} retrying 1 ann waits for its next attempt`),
    expect.stringContaining(`${blocked} visible 0 ann waits for ${why}`),
  ]);
  await expect(quorate("queue show orders 999")).rejects.toMatchObject({ code: 1, stderr: expect.stringContaining("never had it") });
});

test("sets, shows and removes a condition", async () => {
  await q.queue("batch").put("work");
  const awaited = 'waits for the key "index/built" to exist';
  for (const command of ["queue condition set batch --exists index/built", "queue state batch", "queue list", "doctor"])
    expect(await quorate(command)).toContain(awaited);
  await quorate("queue condition remove batch");
  expect(await q.queue("batch").take()).toHaveLength(1);
});
