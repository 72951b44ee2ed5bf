import { expect, test } from "vitest";
import { type Bytes, EMPTY } from "../../../bytes/bytes.ts";
import { roleGetReply, userListReply } from "./auth-lists.ts";
import { ROLE_GET_RESPONSE, USER_LIST_RESPONSE } from "../codec/auth-messages.ts";
import { jsonEncoder } from "../codec/json-codec.ts";
import { LongReply } from "./long-reply.ts";
import type { MessageTable } from "../codec/message-table.ts";
import { protobufEncoder } from "../codec/protobuf-codec.ts";
import { innerHeader } from "./response-header.ts";
import { instantScheduler } from "../../../../testing/instant-scheduler.ts";

const header = innerHeader(7);
const host = { scheduler: instantScheduler(), every: () => () => {} };

/** Expects small chunks that concatenate to the encoding of the whole message. */
async function expectSliced<T>(reply: () => unknown, table: MessageTable<T>, whole: T): Promise<void> {
  for (const [form, encode] of [
    ["json", jsonEncoder(table)],
    ["protobuf", protobufEncoder(table)],
  ] as const) {
    const long = reply();
    if (!(long instanceof LongReply)) throw new Error("the reply is encoded at once");
    await long.prepare(() => true);
    expect(long.bytes).toBe(protobufEncoder(table)(whole).length);
    const chunks: string[] = [];
    for await (const chunk of long[form]()) chunks.push(chunk);
    expect(chunks.join("") === encode(whole)).toBe(true);
    expect(Math.max(...chunks.map(({ length }) => length))).toBeLessThan(encode(whole).length / 2);
  }
}

test.each([
  [20_000, 100],
  [10, 300_000],
])("a role with %d permissions of %d bytes is sent in slices", async (count, bytes) => {
  const keys = Array.from({ length: count }, (_, n) => (n === 0 ? EMPTY : (`${n}`.padEnd(bytes, "\xff") as Bytes)));
  const permissions = keys.map((key) => ({ type: "read" as const, key, end: EMPTY }));
  const perm = keys.map((key) => ({ permType: 0, key, rangeEnd: EMPTY }));
  await expectSliced(() => roleGetReply(header, permissions, host), ROLE_GET_RESPONSE, { header, perm });
});

test("a long list of names is sent in slices, a short one whole", async () => {
  const users = Array.from({ length: 20_000 }, (_, n) => `"Zoë" ${n}`.padEnd(100, "."));
  await expectSliced(() => userListReply(header, users, host), USER_LIST_RESPONSE, { header, users });
  expect(userListReply(header, ["a", "b"], host)).toEqual({ header, users: ["a", "b"] });
});
