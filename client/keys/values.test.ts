import { expect, test } from "vitest";
import { z } from "zod";
import { startTestStore } from "../../test/helpers/deployed-test-store.ts";
import { type Client, Config, Queue, Topic, bytes, json } from "../client.ts";

const dated = json(z.object({ at: z.date() }));
const value = { at: new Date(0) };

test.each<[string, (q: Client) => Promise<unknown>]>([
  ["Keys.put", (q) => q.keys("a/", dated).put("b", value)],
  ["Keys.update", (q) => q.keys("a/", dated).update("b", () => value)],
  ["Queue.put", (q) => new Queue(q, "a", dated).put(value)],
  ["Topic.publish", (q) => new Topic(q, "a", dated).publish(value)],
  ["Config.set", (q) => new Config(q, "a", dated).set("b", value)],
])("%s refuses a value that could not be read back", async (_, write) => {
  await using store = await startTestStore();
  await expect(store.run(write(store.client().q))).rejects.toMatchObject({
    reason: "badValue",
    message: expect.stringMatching(/read back.* at: /),
  });
  expect(store.keys()).toEqual({});
});

test("json() stores the input of a schema, so a read transforms it once", async () => {
  const codec = json(z.object({ at: z.coerce.date(), cents: z.number().transform((euros) => euros * 100) }));
  expect(await codec.decode(await codec.encode({ ...value, cents: 2 }))).toEqual({ ...value, cents: 200 });
});

test("bytes stores the bytes of any view", () => {
  const { buffer } = Uint8Array.of(1, 2, 3, 4, 5, 6);
  for (const view of [new DataView(buffer, 2, 2), new Uint16Array(buffer, 2, 1)])
    expect(bytes.decode(bytes.encode(view as unknown as Uint8Array))).toEqual(Uint8Array.of(3, 4));
});
