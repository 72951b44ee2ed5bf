/** The mutants that `npm run bugs` searches for with all simulations and the tests of the changed code. */
import type { Mutant } from "./mutant.ts";
import { RECIPE_BUGS } from "./recipe-mutants.ts";

export const BUGS: readonly Mutant[] = [
  {
    id: "answer-before-applied-here",
    what: "a member acknowledges a forwarded write before applying it, so the client cannot read it there",
    edits: [{ file: "core/replica/proposals.ts", find: "await this.untilApplied(index);", replace: "" }],
  },
  {
    id: "answer-repeated-after-timeout",
    what: "a forwarded write is sent again after a timeout, although it may have succeeded",
    edits: [
      {
        file: "core/replica/cluster/leadership.ts",
        find: 'const SAFE_TO_RETRY = new Set(["noLeader", "notLeader", "notSent"]);',
        replace: 'const SAFE_TO_RETRY = new Set(["noLeader", "notLeader", "notSent", "timeout"]);',
      },
    ],
  },
  {
    id: "compaction-frees-while-reading",
    what: "history is freed while a long read still needs it",
    edits: [
      {
        file: "core/store/mvcc/memory-version-store.ts",
        find: "for (const { revision } of this.#held) to = Math.min(to, revision);",
        replace: "",
      },
    ],
  },
  {
    id: "compaction-loses-moved-version",
    what: "a version that moves in memory is no longer found by older reads",
    edits: [{ file: "core/store/mvcc/version-blocks.ts", find: "if (next !== NO_REF) this.#setPrevious(next, to);", replace: "" }],
  },
  {
    id: "duplicate-refusal-forgotten",
    what: "a command that was refused is executed when it is repeated",
    edits: [
      {
        file: "core/store/state-machine.ts",
        find: "this.state.sessions.keep(session, kept, this.state.clockMs, this.#recordsRequests);",
        replace: "if (outcome.ok) this.state.sessions.keep(session, kept, this.state.clockMs, this.#recordsRequests);",
      },
    ],
  },
  {
    id: "duplicate-session-ends-early",
    what: "a repeated command is executed again after a minute",
    edits: [
      {
        file: "core/store/sessions.ts",
        find: "if (counted() <= SESSIONS_MAX && node.row.usedAt >= now - SESSION_IDLE_MS_MAX) break;",
        replace: "if (counted() <= SESSIONS_MAX && node.row.usedAt >= now - SESSION_IDLE_MS_MAX / 60) break;",
      },
    ],
  },
  {
    id: "lease-checkpoint-of-elapsed-time",
    what: "a checkpoint contains the time that has passed, not the time that is left",
    edits: [
      {
        file: "core/replica/leases/lessor.ts",
        find: "batch.push([id, Math.round(left)]);",
        replace: "batch.push([id, Math.round(lease.ttlSeconds * 1000 - left)]);",
      },
    ],
  },
  {
    id: "lease-checkpoint-of-former-leader",
    what: "a former leader can still record checkpoints",
    edits: [
      {
        file: "core/store/state-machine.ts",
        find: 'case "leaseCheckpoint":\n        if (isStale(command.term, entry)) return DONE;',
        replace: 'case "leaseCheckpoint":',
      },
    ],
  },
  {
    id: "lease-key-keeps-old-lease",
    what: "a key that is written with another lease is still deleted with its old one",
    edits: [
      {
        file: "core/store/lease/leased-keys.ts",
        find: "if (old !== undefined && old.lease !== lease) this.#detach(old.lease, key);",
        replace: "",
      },
    ],
  },
  {
    id: "lease-loses-all-keys",
    what: "deleting many keys of a lease also detaches its remaining keys",
    edits: [
      {
        file: "core/store/lease/leased-keys.ts",
        find: "if (this.#leases.keyCount(lease) !== count || !areMany(count, this.#leases.keyBytes?.(lease) ?? 0)) continue;",
        replace: "if (!areMany(count, this.#leases.keyBytes?.(lease) ?? 0)) continue;",
      },
    ],
  },
  {
    id: "lease-renewal-keeps-checkpoint",
    what: "a renewal does not reset the checkpoint",
    edits: [
      {
        file: "core/replica/leases/lessor.ts",
        find: "while (lease.remainingMs !== null || [...this.#pendingCheckpoints].some((ids) => ids.has(id))) {",
        replace: "while (lease.ttlSeconds === 0) {",
      },
    ],
  },
  {
    id: "lease-renewed-after-its-end",
    what: "a lease can be renewed while it is being revoked",
    edits: [
      {
        file: "core/replica/leases/lessor.ts",
        find: "if (lease === undefined || lease.v2 || this.#deadlineOf(lease) === undefined) throw errLeaseNotFound();",
        replace: "if (lease === undefined || lease.v2) throw errLeaseNotFound();",
      },
    ],
  },
  {
    id: "lease-revocation-not-retried",
    what: "an expired lease is never revoked if the first proposal fails",
    edits: [
      {
        file: "core/replica/leases/lessor.ts",
        find: "if (leaderTerm() !== null) this.#deadlines.set(id, clock.monotonicMs() + REVOKE_RETRY_MS);",
        replace: "",
      },
    ],
  },
  {
    id: "log-first-of-several-votes",
    what: "when several hard states are written together, the first is stored instead of the last",
    edits: [
      {
        file: "adapters/file-storage/file-log-storage.ts",
        find: "for (let n = waiting.length - 1; n >= 0; n--) if (waiting[n]!.batch.hard) return waiting[n]!.batch.hard;",
        replace: "for (let n = 0; n < waiting.length; n++) if (waiting[n]!.batch.hard) return waiting[n]!.batch.hard;",
      },
    ],
  },
  {
    id: "log-hint-overwrites-vote",
    what: "a commit index that waits to be written replaces a newer vote",
    edits: [
      {
        file: "adapters/file-storage/file-log-storage.ts",
        find: "const withHint = this.#hint !== null && batch.hard === undefined ? { ...batch, hard: this.#hint } : batch;",
        replace: "const withHint = this.#hint !== null ? { ...batch, hard: this.#hint } : batch;",
      },
    ],
  },
  {
    id: "log-keeps-one-snapshot",
    what: "the fallback of the newest snapshot is deleted",
    edits: [
      {
        file: "adapters/file-storage/snapshot-store.ts",
        find: "while (this.#kept.length > SNAPSHOTS_KEPT) {",
        replace: "while (this.#kept.length >= SNAPSHOTS_KEPT) {",
      },
    ],
  },
  {
    id: "log-last-batch-left-in-cache",
    what: "after a restart, the last batch counts as durable although it may only be in the page cache",
    edits: [
      {
        file: "adapters/file-storage/file-log-storage.ts",
        find: "await finishAll([this.#rewriteLastBatch(log.lastBatch), this.#fileSystem.syncDirectory(this.#logDirectory)]);",
        replace: "await this.#fileSystem.syncDirectory(this.#logDirectory);",
      },
    ],
  },
  {
    id: "log-new-segment-without-name",
    what: "after a restart, a segment is used although its name may only be in the page cache",
    edits: [
      {
        file: "adapters/file-storage/file-log-storage.ts",
        find: "await finishAll([this.#rewriteLastBatch(log.lastBatch), this.#fileSystem.syncDirectory(this.#logDirectory)]);",
        replace: "await this.#rewriteLastBatch(log.lastBatch);",
      },
    ],
  },
  {
    id: "log-removal-not-synced",
    what: "old segments are deleted in an order that a power failure can change",
    edits: [{ file: "adapters/file-storage/segment-pool.ts", find: "await fileSystem.syncDirectory(directory);", replace: "" }],
  },
  {
    id: "log-replaced-entries-return",
    what: "truncated entries reappear after a restart",
    edits: [
      {
        file: "adapters/file-storage/recovery.ts",
        find: "if (index < this.base) this.base = index;",
        replace:
          "if (index < this.base) this.base = index;\n      if (index >= this.base && index < next) {\n        this.entries[index - this.base] = { ...entry, data: Buffer.from(entry.data) };\n        return;\n      }",
      },
    ],
  },
  {
    id: "log-segment-one-entry-early",
    what: "a segment is deleted one entry early",
    edits: [
      {
        file: "adapters/file-storage/segment-pool.ts",
        find: "while (!this.#stopped && this.#segments.length > 1 && this.#segments[0]!.number < keep && this.#segments[0]!.maxIndex <= index) {",
        replace:
          "while (!this.#stopped && this.#segments.length > 1 && this.#segments[0]!.number < keep && this.#segments[0]!.maxIndex <= index + 1) {",
      },
    ],
  },
  {
    id: "log-segment-without-marks",
    what: "a new segment does not repeat the snapshot records",
    edits: [
      {
        file: "adapters/file-storage/file-log-storage.ts",
        find: "for (const meta of this.#marked) records.mark({ meta, resets: false });",
        replace: "",
      },
    ],
  },
  {
    id: "log-segment-without-vote",
    what: "a new segment does not repeat the term and the vote",
    edits: [{ file: "adapters/file-storage/file-log-storage.ts", find: "records.hard(this.#writtenHard);", replace: "" }],
  },
  {
    id: "log-snapshot-keeps-other-entries",
    what: "a log that extends past an installed snapshot keeps entries that conflict with it",
    edits: [
      {
        file: "adapters/file-storage/file-log-storage.ts",
        find: "const resets = this.#index.termAt(meta.index) !== meta.term;",
        replace: "const resets = this.#index.last < meta.index;",
      },
    ],
  },
  {
    id: "log-snapshot-name-not-synced",
    what: "the log refers to a snapshot whose directory entry is not durable",
    edits: [
      {
        file: "adapters/file-storage/snapshot-store.ts",
        find: "await this.#fileSystem.rename(this.#temporary, path);\n      await this.#fileSystem.syncDirectory(this.#directory);",
        replace: "await this.#fileSystem.rename(this.#temporary, path);",
      },
    ],
  },
  {
    id: "log-term-forgotten-by-compaction",
    what: "after compaction, the first remaining entry has the wrong term",
    edits: [
      {
        file: "adapters/file-storage/log-index.ts",
        find: "const term = this.termAt(index + 1);",
        replace: "const term = this.termAt(index);",
      },
    ],
  },
  {
    id: "log-torn-write-stays",
    what: "recovery does not erase the remains of a torn write",
    edits: [
      {
        file: "adapters/file-storage/recovery.ts",
        find: "if (leftovers) await writeZeros(file, leftovers.from, leftovers.to);\n        else await file.sync();",
        replace: "await file.sync();",
      },
    ],
  },
  {
    id: "log-without-entries-after-older-snapshot",
    what: "the log drops the entries after the older of two snapshots",
    edits: [
      {
        file: "adapters/file-storage/file-log-storage.ts",
        find: "const fallback = older?.index ?? 0;",
        replace: "const fallback = older === undefined ? 0 : newest;",
      },
    ],
  },
  {
    id: "member-cut-off-in-joint-configuration",
    what: "a member that is being removed is disconnected before the removal is committed",
    edits: [
      {
        file: "core/replica/consensus/raft-consensus.ts",
        find: "const others = membersOf(current).filter((id) => id !== this.identity.memberId);",
        replace: "const others = membersOf({ ...current, outgoing: [] }).filter((id) => id !== this.identity.memberId);",
      },
    ],
  },
  {
    id: "member-old-start-counts",
    what: "messages from an earlier boot of a peer are accepted after a later boot was published",
    edits: [
      {
        file: "core/replica/consensus/raft-consensus.ts",
        find: "if (message.boot < (this.#published.get(from) ?? 0)) return true;",
        replace: "",
      },
    ],
  },
  {
    id: "member-older-start-publishes",
    what: "a delayed request from an earlier boot overwrites the current member metadata",
    edits: [{ file: "core/replica/cluster/published-attributes.ts", find: "isFromBeforeRestart || isFromCopy", replace: "isFromCopy" }],
  },
  {
    id: "member-read-joins-running-round",
    what: "a read is confirmed by a request that was sent before it began",
    edits: [
      {
        file: "core/replica/consensus/read-rounds.ts",
        find: "if (this.#round !== null) return wait((this.#next ??= this.#later()));",
        replace: "if (this.#round !== null) return wait(this.#round);",
      },
    ],
  },
  {
    id: "member-restart-refused",
    what: "a member is refused when it connects again with the same boot number",
    edits: [
      {
        file: "core/replica/cluster/admission.ts",
        find: "if (isOtherDisk(newest, diskId) || boot < Math.max(newest.boot ?? 0, this.#boots.get(id) ?? 0)) {",
        replace: "if (isOtherDisk(newest, diskId) || boot <= Math.max(newest.boot ?? 0, this.#boots.get(id) ?? 0)) {",
      },
    ],
  },
  {
    id: "member-serves-before-earlier-terms",
    what: "the only voter answers reads before it has applied what earlier leaders committed",
    edits: [
      {
        file: "core/replica/consensus/raft-consensus.ts",
        find: "if (this.#alone && this.#applied >= this.#servesFrom) return undefined;",
        replace: "if (this.#alone) return undefined;",
      },
    ],
  },
  {
    id: "raft-acknowledges-whole-log",
    what: "a follower acknowledges its whole log, not only what the append proved to match",
    edits: [
      {
        file: "core/raft/follower.ts",
        find: "acceptAppend(state, message.from, prevIndex, readSeq, matched);",
        replace: "acceptAppend(state, message.from, prevIndex, readSeq, state.log.last);",
      },
    ],
  },
  {
    id: "raft-append-commits-unmatched",
    what: "an append commits entries after those that it contains",
    edits: [
      {
        file: "core/raft/follower.ts",
        find: "const commit = Math.min(message.commit, matched);",
        replace: "const commit = Math.min(message.commit, log.last);",
      },
    ],
  },
  {
    id: "raft-append-during-installation",
    what: "entries are accepted while a snapshot is being installed",
    edits: [
      {
        file: "core/raft/follower.ts",
        find: 'if (isInstalling(state)) return dropped(state, message, "a snapshot is being installed");',
        replace: "",
      },
    ],
  },
  {
    id: "raft-commits-unmatched-offer",
    what: "an offered snapshot commits a log that differs from it",
    edits: [
      {
        file: "core/raft/follower.ts",
        find: "if (state.log.term(meta.index) === meta.term) {",
        replace: "if ((state.log.term(meta.index) ?? 0) > 0) {",
      },
    ],
  },
  {
    id: "raft-configuration-undone-too-late",
    what: "truncation keeps the configuration of the first removed entry",
    edits: [
      {
        file: "core/raft/state.ts",
        find: "const kept = state.configs.filter((one) => one.index < index);",
        replace: "const kept = state.configs.filter((one) => one.index <= index);",
      },
    ],
  },
  {
    id: "raft-copies-elect-without-all",
    what: "a member started from a disk copy votes before it has heard from all voters",
    edits: [
      {
        file: "core/raft/amnesia.ts",
        find: "return mayHope(state) && [...voters, ...outgoing].every((id) => id === state.id || state.boots.has(id));",
        replace: "return mayHope(state) && voters.length > 0 && outgoing.length >= 0;",
      },
    ],
  },
  {
    id: "raft-copy-believes-heartbeats",
    what: "a member started from an outdated disk copy accepts the commit index of a heartbeat",
    edits: [
      {
        file: "core/raft/follower.ts",
        find: "else if (message.commit > state.commit && !state.amnesiac) setCommit(state, message.commit);",
        replace: "else if (message.commit > state.commit) setCommit(state, message.commit);",
      },
    ],
  },
  {
    id: "raft-copy-confirms-reads",
    what: "a member that has forgotten its votes confirms reads",
    edits: [
      {
        file: "core/raft/leader.ts",
        find: "if (reply.readSeq > progress.readAck && !progress.amnesiac) {",
        replace: "if (reply.readSeq > progress.readAck) {",
      },
      {
        file: "core/raft/reads.ts",
        find: "return progress === undefined || progress.amnesiac ? undefined : progress.readAck;",
        replace: "return progress?.readAck;",
      },
    ],
  },
  {
    id: "raft-counts-forgotten-entries",
    what: "a leader counts the acknowledgements of a member that has lost entries",
    edits: [
      {
        file: "core/raft/state.ts",
        find: "return progress === undefined || progress.amnesiac ? undefined : progress.match;",
        replace: "return progress === undefined ? undefined : progress.match;",
      },
    ],
  },
  {
    id: "raft-demoted-leader-stays",
    what: "a leader that was made a learner continues to lead",
    edits: [
      {
        file: "core/raft/leader.ts",
        find: "if (isVoter(config, state.id)) return;",
        replace: "if (isVoter(config, state.id) || config.learners.includes(state.id)) return;",
      },
    ],
  },
  {
    id: "raft-demoted-voter-vanishes",
    what: "a voter that becomes a learner is dropped when the joint configuration ends",
    edits: [
      {
        file: "core/raft/config-change.ts",
        find: "const learners = [...config.learners, ...config.learnersNext].toSorted(compareIds);",
        replace: "const learners = [...config.learners].toSorted(compareIds);",
      },
    ],
  },
  {
    id: "raft-election-excuses-lost-entries",
    what: "a member started from an outdated disk copy counts as recovered because of an election that predates its lost entries",
    edits: [
      {
        file: "core/raft/follower.ts",
        find: "const hasElection = state.intact && state.vote === message.from && log.term(matched) === state.term;",
        replace: "const hasElection = state.vote === message.from && log.term(matched) === state.term;",
      },
    ],
  },
  {
    id: "raft-hanging-disk-leads",
    what: "a leader with a stalled disk does not step down",
    edits: [
      { file: "core/raft/transfer.ts", find: "if (age <= state.limits.diskStallTicks) return;", replace: "if (age < Infinity) return;" },
    ],
  },
  {
    id: "raft-hears-earlier-start",
    what: "messages from an earlier boot of a member are accepted",
    edits: [
      { file: "core/raft/node.ts", find: 'if (message.boot < boot) return dropped(state, message, "from an earlier boot");', replace: "" },
    ],
  },
  {
    id: "raft-heartbeat-commits-unmatched",
    what: "a heartbeat commits entries that the follower may have from another leader",
    edits: [
      {
        file: "core/raft/replication.ts",
        find: "const commit = Math.min(state.commit, progress.match);",
        replace: "const { commit } = state;",
      },
    ],
  },
  {
    id: "raft-joint-election",
    what: "in a joint configuration, the new voters alone elect a leader",
    edits: [
      {
        file: "core/raft/quorum.ts",
        find: "if (config.outgoing.length === 0) return incoming;",
        replace: 'if (incoming === "won" || config.outgoing.length === 0) return incoming;',
      },
    ],
  },
  {
    id: "raft-joint-left-early",
    what: "the joint configuration ends before it is committed",
    edits: [
      {
        file: "core/raft/leader.ts",
        find: "if (currentConfigIndex(state) > state.commit) return;",
        replace: "if (currentConfigIndex(state) > state.commit && !isJoint(config)) return;",
      },
    ],
  },
  {
    id: "raft-leads-without-quorum",
    what: "a leader does not step down after losing its quorum",
    edits: [
      {
        file: "core/raft/timers.ts",
        find: 'return voteResult(currentConfig(state), heard) === "won";',
        replace: 'return voteResult(currentConfig(state), heard) !== "pending";',
      },
    ],
  },
  {
    id: "raft-learner-counts",
    what: "entries that only learners have count as committed",
    edits: [
      {
        file: "core/raft/leader.ts",
        find: "const index = committedIndex(currentConfig(state), (id) => durableOf(state, id));",
        replace:
          "const { learners, ...config } = currentConfig(state);\n  const index = committedIndex({ ...config, learners, voters: [...config.voters, ...learners] }, (id) => durableOf(state, id));",
      },
    ],
  },
  {
    id: "raft-log-trimmed-under-transfer",
    what: "the log after a snapshot is dropped while a member still fetches it",
    edits: [
      {
        file: "core/raft/ready.ts",
        find: 'if (isAround(progress)) floor = Math.min(floor, progress.state === "snapshot" ? (progress.offered?.index ?? floor) : progress.match);',
        replace: 'if (isAround(progress)) floor = Math.min(floor, progress.state === "snapshot" ? floor : progress.match);',
      },
    ],
  },
  {
    id: "raft-loss-ended-by-older-entry",
    what: "a member that lost entries while running votes again without proof that it has recovered them",
    edits: [{ file: "core/raft/amnesia.ts", find: "state.regainable = false;", replace: "" }],
  },
  {
    id: "raft-match-after-lost-entries",
    what: "a restarted peer that lost entries keeps its old match index",
    edits: [{ file: "core/raft/leader.ts", find: "progress.match = 0;", replace: "" }],
  },
  {
    id: "raft-offer-compared-by-length",
    what: "a follower whose log is long enough ignores a snapshot, whatever its entries are",
    edits: [
      {
        file: "core/raft/follower.ts",
        find: "if (state.log.term(meta.index) === meta.term) {",
        replace: "if (state.log.last >= meta.index) {",
      },
    ],
  },
  {
    id: "raft-offer-counts-as-received",
    what: "a snapshot counts as received as soon as it is offered",
    edits: [
      {
        file: "core/raft/progress.ts",
        find: 'progress.state = "snapshot";',
        replace:
          'progress.state = "snapshot";\n  progress.match = Math.max(progress.match, meta.index);\n  progress.next = progress.match + 1;',
      },
    ],
  },
  {
    id: "raft-own-vote-too-early",
    what: "a candidate counts its own vote before it is on the disk",
    edits: [
      {
        file: "core/raft/ready.ts",
        find: "state.durableTerm = done.term;\n  state.durableVote = done.vote;",
        replace: "state.durableTerm = state.term;\n  state.durableVote = state.vote;",
      },
    ],
  },
  {
    id: "raft-pre-vote-raises-term",
    what: "a pre-vote raises the term of the members that are asked",
    edits: [
      {
        file: "core/raft/node.ts",
        find: 'case "preVote":\n      return true;',
        replace: 'case "preVote":\n      followTerm(state, message.term);\n      return true;',
      },
    ],
  },
  {
    id: "raft-probe-repeats-rejected",
    what: "after a rejection, a leader tries the same entry again",
    edits: [
      {
        file: "core/raft/progress.ts",
        find: "progress.next = Math.max(Math.min(rejected, hint + 1), progress.match + 1);",
        replace: "progress.next = Math.max(rejected + 1, progress.match + 1);",
      },
    ],
  },
  {
    id: "raft-read-of-former-leader",
    what: "a new leader answers reads that were accepted by the same member in an earlier term",
    edits: [{ file: "core/raft/roles.ts", find: 'failReads(state, "leader-changed");', replace: "" }],
  },
  {
    id: "raft-removal-believed-early",
    what: "a candidate is notified of its removal before the removal is committed",
    edits: [
      {
        file: "core/raft/election.ts",
        find: "const committed = configAt(state, state.commit);",
        replace: "const committed = configAt(state, state.log.last);",
      },
    ],
  },
  {
    id: "raft-snapshot-offer-dropped",
    what: "an offer of a snapshot that was lost is never repeated",
    edits: [
      {
        file: "core/raft/replication.ts",
        find: "if (progress.offerAge >= state.limits.electionTicks) repeatOffer(state, progress);",
        replace: "",
      },
    ],
  },
  {
    id: "raft-term-starts-early",
    what: "a new leader treats its predecessor's last entry as the first of its own term",
    edits: [
      {
        file: "core/raft/leader.ts",
        find: 'state.termStart = appendOwn(state, "noop", new Uint8Array(0), null);',
        replace: 'state.termStart = state.log.last;\n  appendOwn(state, "noop", new Uint8Array(0), null);',
      },
    ],
  },
  {
    id: "raft-transfer-never-ends",
    what: "a leadership transfer to an unresponsive member never times out",
    edits: [
      {
        file: "core/raft/transfer.ts",
        find: "if (!gone && state.transferElapsed < state.limits.electionTicks) return;",
        replace: "if (!gone) return;",
      },
    ],
  },
  {
    id: "raft-transfer-to-incomplete-log",
    what: "leadership is transferred to a member whose log is not complete yet",
    edits: [
      {
        file: "core/raft/leader.ts",
        find: "if (state.transferSent || progress.match < state.log.last) return;",
        replace: "if (state.transferSent) return;",
      },
    ],
  },
  {
    id: "raft-truncation-not-rewritten",
    what: "entries that replace others are not written to the disk again",
    edits: [{ file: "core/raft/state.ts", find: "state.handed = Math.min(state.handed, index - 1);", replace: "" }],
  },
  {
    id: "raft-vote-forgotten",
    what: "a candidate that steps down forgets its vote in the same term",
    edits: [{ file: "core/raft/roles.ts", find: "state.vote = null;\n  }", replace: "}\n  state.vote = null;" }],
  },
  {
    id: "raft-write-outlives-truncation",
    what: "a completed write counts for entries that have since been truncated",
    edits: [{ file: "core/raft/ready.ts", find: "let stable = Math.min(done.last, state.handed);", replace: "let stable = done.last;" }],
  },
  {
    id: "rules-before-all-know-them",
    what: "the state-machine version is raised before all members report that they support it",
    edits: [
      {
        file: "core/replica/cluster/version-monitor.ts",
        find: "const members = consensus.members();",
        replace: "const members = consensus.members().filter(({ meta }) => meta.rules !== undefined);",
      },
    ],
  },
  {
    id: "rules-can-fall",
    what: "a delayed command lowers the state-machine version",
    edits: [
      {
        file: "core/store/state-machine.ts",
        find: "this.state.setVersion(Math.max(before, command.rules));",
        replace: "this.state.setVersion(command.rules);",
      },
    ],
  },
  {
    id: "snapshot-applied-twice",
    what: "a snapshot that is offered again while it arrives is installed twice",
    edits: [{ file: "core/replica/consensus/snapshot-transfer.ts", find: "if (this.#wanted === meta.id) return;", replace: "" }],
  },
  {
    id: "snapshot-configuration-of-today",
    what: "a snapshot contains the latest configuration, not that of its index",
    edits: [
      {
        file: "core/replica/consensus/raft-consensus.ts",
        find: "const { index: configIndex, config } = must(node.configAt(meta.index), () => `the configuration at index ${meta.index} is not known`);",
        replace: "const { index: configIndex, current: config } = this.#config;",
      },
    ],
  },
  {
    id: "snapshot-keys-survive-leases",
    what: "keys in a restored snapshot are not deleted with their lease",
    edits: [
      { file: "core/store/mvcc/version-loader.ts", find: "this.#options.leases.attach(lease, this.#blocks.key(newest));", replace: "" },
    ],
  },
  {
    id: "snapshot-of-freed-versions",
    what: "compacted data is freed while a snapshot still reads it",
    edits: [{ file: "core/store/mvcc/memory-version-store.ts", find: "if (this.#pins > 0) return true;", replace: "" }],
  },
  {
    id: "snapshot-other-times",
    what: "a snapshot stores wrong timestamps for revisions",
    edits: [{ file: "core/store/snapshot/snapshot-writer.ts", find: "time = record.time;", replace: "" }],
  },
  {
    id: "snapshot-resumes-at-wrong-byte",
    what: "a snapshot transfer that was interrupted continues one chunk too early",
    edits: [{ file: "core/replica/consensus/raft-consensus.ts", find: "skip = Math.max(0, skip - chunk.length);", replace: "skip = 0;" }],
  },
  {
    id: "snapshot-sessions-reversed",
    what: "after a restore, the most recently used sessions are evicted first",
    edits: [
      {
        file: "core/store/snapshot/state-snapshots.ts",
        find: "sessions: [...state.sessions.rows()],",
        replace: "sessions: [...state.sessions.rows()].reverse(),",
      },
    ],
  },
  {
    id: "snapshot-transfer-accepts-part",
    what: "a snapshot is installed although a part of it did not arrive",
    edits: [
      {
        file: "core/replica/consensus/snapshot-transfer.ts",
        find: "if (offset !== size) throw errSnapshotSize(from, offset, size);",
        replace: "",
      },
    ],
  },
  {
    id: "snapshot-without-alarms",
    what: "alarms are not restored from a snapshot",
    edits: [{ file: "core/store/snapshot/state-snapshots.ts", find: "state.alarms.load(read.alarms);", replace: "" }],
  },
  {
    id: "snapshot-without-checkpoints",
    what: "a snapshot omits the remaining time of leases",
    edits: [
      {
        file: "core/store/snapshot/state-snapshots.ts",
        find: "leases,\n    alarms: state.alarms.all,",
        replace: "leases: leases.map((lease) => ({ ...lease, remainingMs: null })),\n    alarms: state.alarms.all,",
      },
    ],
  },
  {
    id: "txn-appends-share-a-key",
    what: "two appends in one transaction write the same key",
    edits: [
      {
        file: "core/store/mvcc/transaction.ts",
        find: "return writeAppend(operation, run.appends++, context);",
        replace: "return writeAppend(operation, run.appends, context);",
      },
    ],
  },
  {
    id: "txn-compares-first-key",
    what: "a comparison of a range looks only at its first key",
    edits: [
      {
        file: "core/store/mvcc/in-place.ts",
        find: "let [found, passes] = [0, true];",
        replace: "let [found, passes] = [0, true];\n  keysMax = 1;",
      },
    ],
  },
  {
    id: "txn-forgets-content-type",
    what: "a put that keeps the value loses its content type",
    edits: [
      {
        file: "core/store/mvcc/transaction.ts",
        find: "const contentType = request.ignoreValue ? old?.contentType : request.contentType;",
        replace: "const contentType = request.contentType;",
      },
    ],
  },
  {
    id: "txn-loses-lease",
    what: "a put that should keep the lease of its key removes it",
    edits: [
      {
        file: "core/store/mvcc/transaction.ts",
        find: "const lease = request.ignoreLease ? (old?.lease ?? NO_LEASE) : request.lease;",
        replace: "const lease = request.ignoreLease ? NO_LEASE : request.lease;",
      },
    ],
  },
  {
    id: "txn-nested-compares-later",
    what: "the comparisons of a nested transaction see the writes before it",
    edits: [
      {
        file: "core/store/mvcc/transaction.ts",
        find: 'for (const operation of operations) if (operation.op === "txn") nested.push(planTxn(operation, store));',
        replace:
          'for (const operation of operations) if (operation.op === "txn") nested.push(planTxn({ ...operation, compare: operation.compare.slice(1) }, store));',
      },
    ],
  },
  {
    id: "versions-moved-under-history",
    what: "the index of a long key history keeps stale refs to versions that have moved",
    edits: [{ file: "core/store/mvcc/key-histories.ts", find: "if (skips.refs[at] === from) skips.refs[at] = to;", replace: "" }],
  },
  {
    id: "watch-compacted-while-waiting",
    what: "a watch that waits in a full queue loses the previous values of the compacted revision without notice",
    edits: [
      {
        file: "core/store/watch/watch-hub.ts",
        find: "if (watcher.next < compactedRevision || (watcher.next === compactedRevision && watcher.start !== compactedRevision)) {",
        replace: "if (watcher.next < compactedRevision || (watcher.next === compactedRevision && watcher.start === null)) {",
      },
    ],
  },
  {
    id: "watch-full-queue-loses-event",
    what: "when the queue of a watch is full, the last event that is dropped is lost",
    edits: [
      {
        file: "core/store/watch/watch-group.ts",
        find: "this.#from = dropped.at(-1)!.revision + 1;",
        replace: "this.#from = dropped.at(-1)!.revision;",
      },
    ],
  },
  {
    id: "watch-gets-part-of-revision",
    what: "a watch gets only the last change of a transaction",
    edits: [{ file: "core/store/watch/distributor.ts", find: "else list.push(event);", replace: "else list[0] = event;" }],
  },
  {
    id: "watch-history-slice-too-long",
    what: "a watch that reads the history skips the rest of it after the first part",
    edits: [
      {
        file: "core/store/watch/watch-hub.ts",
        find: "const end = (records.at(-1)?.revision ?? this.#store.revision) + 1;",
        replace: "const end = this.#store.revision + 1;",
      },
    ],
  },
  {
    id: "watch-long-history-again",
    what: "a watch gets a revision with many keys twice from the history",
    edits: [{ file: "core/store/watch/watch-hub.ts", find: "watcher.next = revision + 1;", replace: "watcher.next = revision;" }],
  },
  {
    id: "watch-long-revision-lacks-last",
    what: "a watch misses the last key of a revision with many keys",
    edits: [
      {
        file: "core/store/watch/long-revision.ts",
        find: "const end = to === null ? this.#parts.length : this.#positionOf(to, first);",
        replace: "const end = to === null ? this.#parts.length - 1 : this.#positionOf(to, first);",
      },
    ],
  },
  {
    id: "watch-passes-compaction",
    what: "a slow watch that reaches the compacted revision reads versions that may be freed",
    edits: [
      {
        file: "core/store/watch/watch-hub.ts",
        find: "if (watcher.next < compactedRevision || (watcher.next === compactedRevision && watcher.start !== compactedRevision)) {",
        replace: "if (watcher.next < compactedRevision) {",
      },
    ],
  },
  {
    id: "watch-skips-to-snapshot",
    what: "an up-to-date watch misses the events in an installed snapshot",
    edits: [
      {
        file: "core/store/watch/watch-group.ts",
        find: "for (const watcher of this.watchers) if (!this.isBehind(watcher)) watcher.next = Math.max(watcher.next, known + 1);",
        replace: "for (const watcher of this.watchers) if (!this.isBehind(watcher)) watcher.next = Math.max(watcher.next, from);",
      },
    ],
  },
  {
    id: "watch-takes-others-along",
    what: "when a watch ends, other watches of the same range stop receiving events",
    edits: [{ file: "core/store/watch/watch-hub.ts", find: "before.sibling = group.sibling;", replace: "before.sibling = null;" }],
  },
  {
    id: "watch-up-to-date-too-early",
    what: "a watch that must read the history is reported as up to date",
    edits: [
      {
        file: "core/store/watch/watch-group.ts",
        find: "return watcher.next <= this.#lastRevision || watcher.next < this.#from;",
        replace: "return watcher.next <= this.#lastRevision;",
      },
    ],
  },
  {
    id: "watch-without-previous-values",
    what: "watches with and without previous values share the same cached events",
    edits: [
      {
        file: "core/store/watch/record-events.ts",
        find: "const made = (flags & PREV_KV) === 0 ? (this.#plain ??= this.#none()) : (this.#withPrev ??= this.#none());",
        replace: "const made = (this.#plain ??= this.#none());",
      },
    ],
  },
  ...RECIPE_BUGS,
];
