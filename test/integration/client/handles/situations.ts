/** The columns of the table: what goes wrong, when, and for how long. */
import { attenuate } from "../../../../client/all.ts";
import type { Program } from "./program.ts";
import type { World } from "./world.ts";

type Step = (world: World, programs: readonly Program[]) => unknown;

export interface Situation {
  /** How long the handles work before the trouble begins. 0: they are opened after that. */
  readonly afterMs: number;
  readonly forMs: number;
  /** Of the leases of all handles. */
  readonly ttlSeconds: number;
  /** The deadline of all waits. */
  readonly wait: string;
  readonly beforeOpen?: Step;
  readonly begin?: Step;
  readonly end?: Step;
  /** Whether the awaited change is made during the trouble. The store checks the token of a watch only when it has a change for it. */
  readonly changesEarly?: true;
  /** What each process logs about the store. Default: nothing. */
  readonly outage?: "down" | "silent" | "broken" | "brief";
  /** What background work logs about itself. */
  readonly background?: readonly ("warn" | "info")[];
}

/** The trouble lasts longer than a lease, and than the timeout of a call at three addresses. */
const USUAL = { afterMs: 6_000, forMs: 22_000, ttlSeconds: 15, wait: "10m" };
const DOWN: Situation = { ...USUAL, begin: (world) => world.crash(), end: ({ server }) => server.start(), outage: "down" };
const EXPIRING: Situation = { ...USUAL, beforeOpen: (world) => world.expireTokenIn(USUAL.afterMs) };
const REFUSED: Situation = { ...USUAL, afterMs: 0, forMs: 1_000 };

/** More than all handles write after the trouble. */
const LOST_REVISIONS = 100;

const replaceToken: Step = (world) => (world.token = world.validToken);

const passDays: Step = async ({ time, server: { member } }, programs) => {
  for (let day = 0; day < 3; day++) {
    await time.skip(86_400_000);
    const { revision, compactedRevision } = member.store;
    if (revision > compactedRevision) await member.propose({ kind: "compact", revision });
  }
  // To a local copy, skipped time looks like a frozen process, after which its next use loads the state again.
  for (const program of programs) void program.state;
};

export const SITUATIONS = {
  downAtStart: { ...DOWN, afterMs: 0 },
  /** Requests arrive, but no response does. The leases outlast the test, so that only a clean-up can remove them. */
  responsesLost: {
    ...USUAL,
    afterMs: 0,
    ttlSeconds: 90,
    begin: ({ network }) => (network.links.fault = () => "loseReply"),
    end: ({ network }) => (network.links.fault = () => "none"),
    outage: "broken",
  },
  briefRestart: { ...DOWN, forMs: 3_000, outage: "brief" },
  outage: DOWN,
  /** The first long poll of a wait ends after 50 s. */
  outageAcrossPolls: { ...DOWN, afterMs: 48_000 },
  deadlineWhileDown: { ...DOWN, wait: "12s" },
  /** The store sees the connections close and keeps running, so the leases of waits expire. */
  cutOff: {
    ...USUAL,
    begin: ({ network }) => {
      network.links.fault = () => "loseRequest";
      network.reset();
    },
    end: ({ network }) => (network.links.fault = () => "none"),
    outage: "broken",
  },
  /**
   * The store keeps running. It renews the lease of a wait for as long as that request lasts.
   * It begins after the first probe of a waiting call, because a process that has never had a response logs each new cause.
   */
  silent: {
    ...USUAL,
    afterMs: 6_500,
    begin: ({ network }) => network.links.partition(),
    end: ({ network }) => network.reset(),
    outage: "silent",
  },
  wrongToken: { ...REFUSED, begin: (world) => (world.token = "wrong") },
  noGrant: { ...REFUSED, begin: async (world) => (world.token = await attenuate(world.validToken, { allow: ["kv:other:read"] })) },
  tokenExpires: { ...EXPIRING, changesEarly: true, background: ["warn"] },
  nextTokenInTime: { ...EXPIRING, begin: replaceToken, background: [] },
  nextTokenLate: { ...EXPIRING, changesEarly: true, end: replaceToken, background: ["warn", "info"] },
  badValue: { ...USUAL, forMs: 2_000, begin: (_, programs) => Promise.all(programs.map((program) => program.writeBadValue())) },
  /** The program passes no handler for errors. */
  callbackThrows: { ...USUAL, afterMs: 1_000, forMs: 4_000, changesEarly: true },
  restore: {
    ...DOWN,
    begin: async (world, programs) => {
      await world.server.backUp();
      await Promise.all(programs.map((program) => program.makeProgress()));
      await world.time.sleep(2_500); // until the caches of those calls have expired
      world.crash();
    },
    end: ({ server }) => server.restore(),
  },
  /** The store comes back with nothing but its users, and stays below the revision that the handles know. */
  dataLost: {
    ...DOWN,
    forMs: 5_000,
    outage: "brief",
    beforeOpen: async ({ server, peer }) => {
      await server.backUp(0);
      for (let count = 0; count < LOST_REVISIONS; count++) await peer.kv.put("filler", "");
    },
    end: ({ server }) => server.restore(),
  },
  closedWhileDown: {
    ...DOWN,
    forMs: 8_000,
    begin: (world, programs) => {
      world.crash();
      world.time.after(1_000, () => programs.forEach((program) => program.close()));
    },
    outage: "brief",
  },
  /** Nothing goes wrong, and nothing is called. The TTL is long to save renewals, and differs from that of the peer. */
  daysPass: { afterMs: 8_000, forMs: 16_000, ttlSeconds: 3_500, wait: "7d", begin: passDays, background: [] },
} satisfies Record<string, Situation>;

export type Column = keyof typeof SITUATIONS;
