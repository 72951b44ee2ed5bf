import { expect, test } from "vitest";
import { empty } from "../framework/reply.ts";
import { type KeyKind, planDeduplication } from "./plan.ts";

const replay = () => empty(204);
const [NONE, SESSION, IN_TXN] = [{ kind: "none" }, { kind: "commandSession" }, { kind: "recordInTxn" }];
const CLAIM = { kind: "claimAndReply" };
const [KEY, BOTH] = [false, true].map((recordsReply) => ({ kind: "dedupKey", recordsReply }));

test.each([
  [{ repeat: "none" }, NONE, NONE],
  [{ repeat: "command" }, SESSION, SESSION],
  [{ repeat: "reply" }, CLAIM, CLAIM],
  [{ repeat: "reply", replay }, IN_TXN, IN_TXN],
  [{ repeat: "acquire", replay }, IN_TXN, IN_TXN],
  [{ repeat: "note" }, CLAIM, KEY],
  [{ repeat: "note", replay }, IN_TXN, KEY],
  [{ repeat: "note", recordsReply: "forRequestIds" }, BOTH, KEY],
  [{ repeat: "note", recordsReply: "forRequestIds", replay }, IN_TXN, KEY],
  [{ repeat: "note", recordsReply: "always" }, BOTH, BOTH],
  [{ repeat: "note", recordsReply: "always", replay }, IN_TXN, BOTH],
] as const)("the plans of %o", (operation, withRequestId, withOwnKey) => {
  const plan = (kind: KeyKind) => planDeduplication({ replay: undefined, ...operation }, kind);
  expect([plan("requestId"), plan("ownKey")]).toEqual([withRequestId, withOwnKey]);
});
