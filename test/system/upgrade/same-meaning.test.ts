/**
 * A log entry means the same in every build. This applies the same logs with the state machine of the first release and with today's, and
 * compares the outcome and the state after each entry.
 *
 * Newer state-machine versions have no earlier release to compare with, so their outcomes are recorded here.
 *
 * If it fails after a change of `core/store`, the change would make members of two builds disagree, and lose acknowledged writes during an
 * upgrade. It needs a new version instead: see `core/store/state-machine-version.ts`.
 */
import { createHash } from "node:crypto";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { isDeepStrictEqual } from "node:util";
import { describe, expect, test } from "vitest";
import { ascii } from "../../../core/bytes/bytes.ts";
import * as codec from "../../../core/store/command-codec.ts";
import type { Command, OwnCommand, Outcome, TxnExtras } from "../../../core/store/command.ts";
import {
  FIRST_STATE_VERSION,
  NAMESPACE_STATE_VERSION,
  LATEST_STATE_VERSION,
  TXN_EXTRAS_STATE_VERSION,
} from "../../../core/store/state-machine-version.ts";
import { StateMachine } from "../../../core/store/state-machine.ts";
import { FIRST_RELEASE, NEEDS_HISTORY, hasRelease, unpackRelease } from "../../support/project/release.ts";
import { RandomLog } from "../../support/random/random-log.ts";

/** The parts of an older build that this test uses. */
interface OldStore {
  readonly StateMachine: typeof StateMachine;
  readonly codec: typeof codec;
}

/** Unpacks a release only once. */
const unpacked = new Map<string, string>();

async function storeOf(commit: string): Promise<OldStore> {
  const directory = unpacked.get(commit) ?? unpackRelease(commit);
  unpacked.set(commit, directory);
  const load = (path: string): Promise<unknown> => import(/* @vite-ignore */ pathToFileURL(join(directory, path)).href);
  const { StateMachine: Old } = (await load("core/store/state-machine.ts")) as Pick<OldStore, "StateMachine">;
  return { StateMachine: Old, codec: (await load("core/store/command-codec.ts")) as typeof codec };
}

/** An outcome as a client sees it. */
function seen(outcome: Outcome): unknown {
  if (outcome.ok) return outcome;
  const { code, reason, message, details } = outcome.error;
  return { ...outcome, error: { code, reason, message, details } };
}

async function snapshotOf(state: StateMachine, index: number): Promise<Uint8Array[]> {
  const frozen = state.freeze({ clusterId: "1", index, term: 1 });
  const chunks = [...frozen.chunks()].filter(({ length }) => length > 0);
  frozen.release();
  return chunks;
}

async function* streamOf(chunks: readonly Uint8Array[]): AsyncGenerator<Uint8Array, void, void> {
  yield* chunks;
}

/** What the logs have to contain at least for this comparison to mean something. */
const KINDS = [
  "put",
  "append",
  "delete",
  "txn",
  "compact",
  "leaseGrant",
  "leaseRevoke",
  "leaseCheckpoint",
  "hashMark",
  "hashVerify",
].concat(["auth", "alarm", "v2"]);
const REFUSALS = ["permissionDenied", "authOldRevision", "noSpace", "corrupt", "leaseNotFound", "keyReused", "sequencePassed", "compacted"];

const SEEDS = 20;
const ENTRIES = 1_000;

describe.skipIf(!hasRelease(FIRST_RELEASE))(`a log of the first release (${NEEDS_HISTORY})`, () => {
  test("means the same in this build, entry by entry", async () => {
    const old = await storeOf(FIRST_RELEASE);
    const met = new Set<string>();
    for (let seed = 1; seed <= SEEDS; seed++) {
      const ours = new StateMachine({ quotaBytes: 1e9 });
      const theirs = new old.StateMachine({ quotaBytes: 1e9 });
      const log = new RandomLog(seed, ours);
      for (let n = 0; n < ENTRIES; n++) {
        const { command, ...place } = log.next();
        const data = codec.encodeCommand(command);
        const [mine, other] = [ours.apply(codec.decodeCommand(data), place), theirs.apply(old.codec.decodeCommand(data), place)];
        const pairs = [
          [data, old.codec.encodeCommand(command)],
          [seen(mine), seen(other)],
          [ours.hash(), theirs.hash()],
        ];
        for (const [today, then] of pairs) {
          // The description of an entry takes longer than the entry.
          if (!isDeepStrictEqual(today, then)) expect(today, `entry ${n} of seed ${seed}: ${JSON.stringify(command)}`).toEqual(then);
        }
        if (mine.ok && mine.result.op === "hash") log.marked(mine.result.index, mine.result.hash);
        met.add(mine.ok ? command.kind : mine.error.reason);
      }
      const chunks = await snapshotOf(ours, ENTRIES);
      expect(chunks).toEqual(await snapshotOf(theirs, ENTRIES));
      const restored = new old.StateMachine({ quotaBytes: 1e9 });
      await restored.restore(streamOf(chunks));
      expect(restored.hash()).toBe(ours.hash());
      ours.check();
    }
    expect([...met]).toEqual(expect.arrayContaining([...KINDS, ...REFUSALS]));
  });

  test("is not applied further by a release that does not support its state-machine version", async () => {
    const old = await storeOf(FIRST_RELEASE);
    const ours = new StateMachine({ quotaBytes: 1e9 });
    const command = { kind: "rules", rules: 2, time: 0 } as const;
    expect(() => old.codec.decodeCommand(codec.encodeCommand(command))).toThrow("written by a newer release");
    ours.apply(command, { index: 1, term: 1 });
    const restored = new old.StateMachine({ quotaBytes: 1e9 });
    await expect(restored.restore(streamOf(await snapshotOf(ours, 1)))).rejects.toThrow("written by a newer release");
  });
});

/** SHA-256 of the outcomes and hashes of a few logs, by state-machine version. Add one for a new version; never change a released one. */
const RECORDED: Readonly<Record<number, string>> = {
  2: "522949e4fff3a918d64d84f342786216cf9b6b57556cc0172f3a1720a3622430",
  3: "603ce30f19bb2ec397ed42ca1a8fe3af847a30d1c298d59e754dc171b19e09fd",
  4: "4f289254339b1d093551f53fc6c73d2ba3f78e55df5a1b116dd5fdc8f3226e88",
  5: "1953daa360b6f0d3cb75c9be88a49052e7f4712f7b58c00f739f3511899f6aeb",
  6: "612ab8c0e804a0bcad3ca35325c76945777efa5bac79c29d2317b0f27595b4dc",
  7: "cd3043dbbd65cdab86e65732ef9a171d72a388e560a125da4d380b2e513decb0",
  8: "3f4f905d2e6d2854d86169b463298b7f6bccb171d5e43aa6ad4f59fd7310c641",
  9: "149f235717327f796c43f1934d0664d1e5a8677a74c69a631e11bde3bdb48ade",
};

/** Lets most transactions grant or revoke a lease of the random log, or record a request. */
function withExtras(command: OwnCommand, n: number): OwnCommand {
  const all: readonly (TxnExtras | undefined)[] = [
    { grants: [{ id: "7", ttlSeconds: 60, isImplicit: true }] },
    { grants: [{ id: "99", ttlSeconds: 60 }] },
    { revokes: ["-8", "99"] },
    { records: [{ session: { client: `once request:${n % 50}`, sequence: 1 }, text: ascii("note") }] },
    undefined,
  ];
  return command.kind === "txn" ? { ...command, extras: all[n % all.length] } : command;
}

test("a log means the same as when its state-machine version was released", () => {
  const found = Object.keys(RECORDED).map((rules) => {
    const digest = createHash("sha256");
    for (let seed = 1; seed <= 5; seed++) {
      const state = new StateMachine({ quotaBytes: 1e9 });
      state.apply({ kind: "rules", rules: Number(rules), time: 0 }, { index: 0, term: 1 });
      const log = new RandomLog(seed, state);
      const ofNamespace = new RandomLog(seed + 100, state.namespace("orders"));
      const apply = (from: RandomLog, asWhole: (command: OwnCommand) => Command): void => {
        const { command, ...place } = from.next();
        const outcome = state.apply(asWhole(command), place);
        if (outcome.ok && outcome.result.op === "hash") from.marked(outcome.result.index, outcome.result.hash);
        digest.update(JSON.stringify([seen(outcome), state.hash()]));
      };
      for (let n = 0; n < ENTRIES; n++) {
        apply(log, (command) => (Number(rules) < TXN_EXTRAS_STATE_VERSION ? command : withExtras(command, n)));
        if (Number(rules) < NAMESPACE_STATE_VERSION) continue;
        apply(ofNamespace, ({ time, session, auth, ...command }) => ({
          ...{ kind: "namespace", name: "orders", command, time },
          ...(session === undefined ? {} : { session }),
          ...(auth === undefined ? {} : { auth }),
        }));
      }
    }
    return [rules, digest.digest("hex")];
  });
  expect(Object.fromEntries(found)).toEqual(RECORDED);
  expect(Object.keys(RECORDED).map(Number)).toEqual(
    Array.from({ length: LATEST_STATE_VERSION - FIRST_STATE_VERSION }, (_, at) => FIRST_STATE_VERSION + 1 + at),
  );
});
