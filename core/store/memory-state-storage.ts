/** Keeps the state in memory. Nothing survives the process, so there is nothing to load or save. */
import { MemorySubjectTable } from "./counters/subject-table.ts";
import { MemoryLeaseTable } from "./lease/lease-table.ts";
import { MemoryVersionStore } from "./mvcc/memory-version-store.ts";
import { FIRST_STATE_VERSION } from "./state-machine-version.ts";
import { MemorySessionTable } from "./sessions.ts";
import type { StateMetadata, StateStorage } from "./state-storage-port.ts";

const NOTHING: StateMetadata = { appliedIndex: 0, clockMs: 0, alarms: [], auth: null, rules: FIRST_STATE_VERSION };

/** The default storage of a state machine. */
export class MemoryStateStorage implements StateStorage {
  readonly versions = new MemoryVersionStore();
  readonly leases = new MemoryLeaseTable();
  readonly sessions = new MemorySessionTable();
  readonly subjects = new MemorySubjectTable();

  load(): StateMetadata {
    return NOTHING;
  }

  save(): void {}
}
