/**
 * Bugs that are added on purpose to the replica, the log on disk and the store (mutants). The general simulation of whole members must
 * detect them. The bugs from F1 on were real ones, which this simulation found.
 */
import type { Mutant } from "../../release/mutation/mutant.ts";

export const MEMBER_MUTANTS: readonly Mutant[] = [
  {
    id: "M3",
    what: "the term is not written when entries are written with it",
    edits: [
      {
        file: "core/replica/consensus/log-writer.ts",
        find: "const batch = hard === undefined ? { entries }",
        replace: "const batch = hard === undefined || entries.length > 0 ? { entries }",
      },
    ],
  },
  {
    id: "M16",
    what: "a snapshot is taken after its index was noted",
    edits: [
      {
        file: "core/replica/consensus/snapshot-taker.ts",
        find: "    const frozen = store.freeze(position());\n    try {\n      const meta",
        replace:
          "    await this.#options.pause();\n    const frozen = store.freeze({ ...position(), index, term });\n    try {\n      const meta",
      },
    ],
  },
  {
    id: "M17",
    what: "a torn batch is accepted if its beginning and end exist",
    edits: [
      {
        file: "adapters/file-storage/batch-frame.ts",
        find: "if (bodyCrc === footer.bodyCrc) return",
        replace: "if (bodyCrc === footer.bodyCrc || wrongStamps > 0) return",
      },
    ],
  },
  {
    id: "M18",
    what: "an error of fsync is ignored",
    edits: [
      {
        file: "adapters/file-storage/file-log-storage.ts",
        find: "writeDurably(body.buffer.subarray(0, length), this.#at);",
        replace: "writeDurably(body.buffer.subarray(0, length), this.#at).catch(() => length);",
      },
    ],
  },
  {
    id: "M20",
    what: "a former leader can expire a lease: the request is forwarded without checking the term",
    edits: [
      {
        file: "core/store/state-machine.ts",
        find: "return term !== 0 && term !== entry.term;",
        replace: "return term < 0 && entry.term < 0;",
      },
      {
        file: "core/replica/proposals.ts",
        find: " && !holdsUnderAnyLeader) throw errNotLeader();",
        replace: " && !holdsUnderAnyLeader && this.pending < 0) throw errNotLeader();",
      },
    ],
  },
  {
    id: "M21",
    what: "a keep-alive is acknowledged without confirming that this member still leads",
    edits: [
      {
        file: "core/replica/leases/lessor.ts",
        find: "    await readBarrier();\n    const term = ",
        replace: "    const term = ",
      },
    ],
  },
  {
    id: "M24",
    what: "a watch resumes one revision too late",
    edits: [
      {
        file: "core/store/watch/watch-hub.ts",
        find: "options.startRevision > 0 ? options.startRevision : revision + 1;",
        replace: "options.startRevision > 0 ? options.startRevision + 1 : revision + 1;",
      },
    ],
  },
  {
    id: "M24b",
    what: "a watch reports that it is up to date before its queue is empty",
    edits: [
      {
        file: "core/store/watch/watch-hub.ts",
        find: "return this.group !== null && !this.group.isBehind(this);",
        replace: "return this.group !== null;",
      },
    ],
  },
  {
    id: "M25",
    what: "session results are not restored from a snapshot",
    edits: [{ file: "core/store/snapshot/state-snapshots.ts", find: "state.sessions.adopt(read.sessions);", replace: "" }],
  },
  {
    id: "W1",
    what: "a repeated command of a session returns the current revision, not its own",
    edits: [
      {
        file: "core/store/state-machine.ts",
        find: "if (repeated !== undefined) return repeated;",
        replace: "if (repeated !== undefined) return { ...repeated, revision: this.state.versions.revision };",
      },
    ],
  },
  {
    id: "W2",
    what: "a watch that excludes deletes receives them",
    edits: [{ file: "core/store/watch/watch-hub.ts", find: "(options.noDelete ? NO_DELETE : 0)", replace: "0" }],
  },
  {
    id: "W3",
    what: "the count of a range in the past is the current one",
    edits: [
      {
        file: "core/store/mvcc/past-counts.ts",
        find: "count = present - this.#changeSince(past, range, revision, pending, budget);",
        replace: "count = present;",
      },
    ],
  },
  {
    id: "W4",
    what: "the first key of a lease survives it",
    edits: [
      {
        file: "core/store/lease/leased-keys.ts",
        find: "for (const key of keys.sort()) {",
        replace: "for (const key of keys.sort().slice(1)) {",
      },
    ],
  },
  {
    id: "D1",
    what: "damage at the end of the log is removed like a torn write",
    edits: [
      {
        file: "adapters/file-storage/recovery.ts",
        find: "if (missing === 0) throw errDataLoss(path, end, `acknowledged data is damaged (batch ${number})`);",
        replace: "",
      },
    ],
  },
  {
    id: "D2",
    what: "an empty disk under an old id is accepted",
    edits: [
      {
        file: "core/replica/cluster/admission.ts",
        find: 'return known !== undefined && known !== "0" && known !== diskId;',
        replace: 'return known !== undefined && known === "0" && known !== diskId;',
      },
    ],
  },
  {
    id: "D3",
    what: "writes are applied despite the nospace alarm",
    edits: [
      {
        file: "core/store/alarms.ts",
        find: 'if (this.has("nospace") && mayGrow(command) && !isSpaceFreeing(command)) throw errNoSpace();',
        replace: "",
      },
    ],
  },
  {
    id: "F1",
    what: "a joining member's partial log is taken for that of a single member",
    edits: [
      {
        file: "core/replica/consensus/log-beginning.ts",
        find: "if (hard.vote !== memberId || entries.some",
        replace: "if (entries.some",
      },
      {
        file: "core/replica/consensus/log-beginning.ts",
        find: "if (snapshot !== null && !isOwnAlone(snapshot.config, memberId)) return null;",
        replace:
          "if (snapshot !== null && (snapshot.config.voters.length === 0 || snapshot.config.meta[memberId] !== undefined)) return null;",
      },
    ],
  },
  {
    id: "F2",
    what: "a snapshot is installed while earlier entries wait for the log",
    edits: [
      {
        file: "core/raft/ready.ts",
        find: "return state.installOffer !== null && state.handed === state.log.last;",
        replace: "return state.installOffer !== null;",
      },
    ],
  },
  {
    id: "F4",
    what: "a request to a stopped member throws",
    edits: [
      {
        file: "core/replica/consensus/raft-consensus.ts",
        find: "this.#host?.answer(from, request) ?? Promise.reject(errStopped())",
        replace: "this.#host!.answer(from, request)",
      },
    ],
  },
  {
    id: "F3",
    what: "watchers are not told about a snapshot until the next entry",
    edits: [
      {
        file: "core/replica/replica.ts",
        find: "this.#snapshots.restored(meta.size);\n    this.#notifying.run();",
        replace: "this.#snapshots.restored(meta.size);",
      },
      { file: "core/replica/replica.ts", find: "if (this.#notifying.pending === null) this.#notifying.run();", replace: "" },
    ],
  },
];
