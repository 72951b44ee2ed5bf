/** A saved state that is held in memory, because its member's log had to be replayed onto it. */
import { ZERO } from "../../core/bytes/bytes.ts";
import { readOf } from "../../core/recipes/requests.ts";
import { writeSnapshot } from "../../core/store/snapshot/snapshot-writer.ts";
import type { StateMachine } from "../../core/store/state-machine.ts";
import { resetForNewCluster, snapshotOf } from "./new-cluster.ts";
import type { SavedFile, SavedState } from "./saved-state.ts";

export function savedInMemory(file: SavedFile, state: StateMachine): SavedState {
  const { revision, compactedRevision, clockMs, rules, auth, leaseTable: leases } = state;
  return {
    ...file,
    header: { clusterId: "0", index: 0, term: 0, revision, compactedRevision, clockMs, rules, hash: state.hash() },
    keyCount: state.keyCount(),
    highestRevision: state.highestRevision(),
    auth,
    leases,
    namespaces: new Map(state.namespaces().map(([name, within]) => [name, savedInMemory(file, within)])),
    newest: (first = ZERO) => state.range(readOf({ key: first, end: ZERO })).kvs,
    newestOfNamespaces: (first) =>
      state
        .namespaces()
        .map(([name, within]) => ({ name, generation: within.state.parent!.generation, keys: savedInMemory(file, within).newest(first) })),
    snapshot: () => snapshotOf(state, { clusterId: "0", index: 0, term: 0 }, (source) => writeSnapshot(source)),
    renewed(position, raise) {
      resetForNewCluster(state, raise);
      return snapshotOf(state, position, (source) => writeSnapshot(source, true));
    },
  };
}
