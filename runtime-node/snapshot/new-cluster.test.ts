import { expect, test } from "vitest";
import { ascii } from "../../core/bytes/bytes.ts";
import type { StoreCommand } from "../../core/store/command.ts";
import { StateMachine } from "../../core/store/state-machine.ts";
import { resetForNewCluster } from "./new-cluster.ts";

test("namespaces are also reset for the new cluster: alarms are cleared and revisions are bumped", () => {
  const state = new StateMachine({ quotaBytes: 1e9 });
  let index = 0;
  const apply = (command: StoreCommand) => state.apply({ kind: "namespace", name: "a", command, time: 0 }, { index: ++index, term: 1 });
  const put = {
    kind: "put",
    key: ascii("k"),
    value: ascii("v"),
    lease: "0",
    prevKv: false,
    ignoreValue: false,
    ignoreLease: false,
  } as const;
  state.apply({ kind: "rules", rules: 3, time: 0 }, { index: ++index, term: 1 });
  apply(put);
  apply({ kind: "alarm", action: "activate", alarm: { memberId: "1", alarm: "nospace" } });
  expect(apply(put).ok).toBe(false);
  expect(resetForNewCluster(state, { bump: 1_000 })).toEqual({ revisionBefore: 1, revisionAfter: 1_001 });
  expect(apply(put)).toMatchObject({ ok: true, revision: 1_003 });
});
