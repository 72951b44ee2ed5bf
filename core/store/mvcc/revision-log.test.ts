import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { LoggedRevision } from "./logged-revision.ts";
import { RevisionLog } from "./revision-log.ts";

test("compaction releases the versions of a large transaction, even if the log is short", async () => {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as () => void;
  const log = new RevisionLog(2);
  const large = (): WeakRef<object> => {
    const refs = Array.from({ length: 1_000 }, (_, at) => at);
    log.append(new LoggedRevision(refs, null, false), 0, 0);
    return new WeakRef(refs);
  };
  const lists = [large(), large(), large()];
  log.replace(3, new LoggedRevision([7], null, false));
  log.dropBefore(3);
  await setImmediate(); // a WeakRef retains its target until the current task ends
  collect();
  expect(lists.map((list) => list.deref() !== undefined)).toEqual([false, false, true]);
  expect(log.entry(4)).toHaveProperty("refs.length", 1_000);
});
