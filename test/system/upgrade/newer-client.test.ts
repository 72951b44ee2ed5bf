/** Clients are upgraded first, so they meet servers that lack their newest features. */
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../../client/all.ts";
import { NEEDS_HISTORY, hasRelease, unpackRelease } from "../../support/project/release.ts";
import { Cluster } from "../../support/servers/start-cluster.ts";

const RELEASE_0_11 = "324e1c36";

test.skipIf(!hasRelease(RELEASE_0_11))(
  `a feature that the server lacks fails with the advice to upgrade it (${NEEDS_HISTORY})`,
  async () => {
    const cluster = await Cluster.start({ size: 1, script: () => join(unpackRelease(RELEASE_0_11), "runtime-node", "quorate.js") });
    onTestFinished(() => cluster.stop());
    const q = connect(cluster.urls[0]!);
    const calls = [
      () => q.config("app").history(),
      () => q.config("app").rollBack(),
      () => q.queue("batch").messages({ state: "delayed" }),
      () => q.queue("batch").condition.set({ kind: "key", key: "ready", mode: "latch", open: false }),
      () => q.txn().publish(q.topic("events"), "done").commit(),
    ];
    for (const call of calls) await expect(call(), String(call)).rejects.toThrow("upgrade it first");
  },
);
