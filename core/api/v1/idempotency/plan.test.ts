import { expect, test } from "vitest";
import { empty } from "../framework/reply.ts";
import { type KeyKind, planDeduplication } from "./plan.ts";

const STORES = [{}, { recordsRequests: true }, { recordsRequests: true, hasTxnExtras: true }];
const replay = () => empty(204);
const [NONE, SESSION, IN_TXN] = [{ kind: "none" }, { kind: "commandSession" }, { kind: "recordInTxn" }];
const [CLAIM, UNRECORDED] = [{ kind: "claimAndReply" }, { kind: "unrecorded" }];
const [KEY, BOTH] = [false, true].map((recordsReply) => ({ kind: "dedupKey", recordsReply }));

test.each([
  [{ repeat: "none" }, [NONE, NONE, NONE], [NONE, NONE, NONE]],
  [{ repeat: "command" }, [SESSION, SESSION, SESSION], [SESSION, SESSION, SESSION]],
  [{ repeat: "reply" }, [UNRECORDED, CLAIM, CLAIM], [UNRECORDED, CLAIM, CLAIM]],
  [{ repeat: "reply", replay }, [UNRECORDED, CLAIM, IN_TXN], [UNRECORDED, CLAIM, IN_TXN]],
  [{ repeat: "acquire", replay }, [UNRECORDED, CLAIM, IN_TXN], [UNRECORDED, CLAIM, IN_TXN]],
  [{ repeat: "note" }, [UNRECORDED, CLAIM, CLAIM], [KEY, KEY, KEY]],
  [{ repeat: "note", replay }, [UNRECORDED, CLAIM, IN_TXN], [KEY, KEY, KEY]],
  [{ repeat: "note", recordsReply: "forRequestIds" }, [KEY, BOTH, BOTH], [KEY, KEY, KEY]],
  [{ repeat: "note", recordsReply: "forRequestIds", replay }, [KEY, BOTH, IN_TXN], [KEY, KEY, KEY]],
  [{ repeat: "note", recordsReply: "always" }, [KEY, BOTH, BOTH], [KEY, BOTH, BOTH]],
  [{ repeat: "note", recordsReply: "always", replay }, [KEY, BOTH, IN_TXN], [KEY, BOTH, BOTH]],
] as const)("the plans of %o at versions 5, 6 and 7", (operation, withRequestId, withOwnKey) => {
  const plan = (kind: KeyKind) => STORES.map((store) => planDeduplication({ replay: undefined, ...operation }, kind, store));
  expect([plan("requestId"), plan("ownKey")]).toEqual([withRequestId, withOwnKey]);
});
