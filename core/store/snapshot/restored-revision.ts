/**
 * The revision at which a restored store continues. Fencing tokens are revisions, so it must exceed all that the original and earlier
 * restores have reached. Those are lost, and only the time is certain to have grown since. So a restore continues at a revision that the
 * clock gives, which grows faster than any store can write.
 */

/** Far more than a store sustains. The result has 15 digits until the year 2286, so it remains an exact number. */
const REVISIONS_PER_MS = 100;

/** The least that a restore adds by default. It only decides if the backup is ahead of the clock. */
export const BUMP_MIN = 1_000_000;

/** How the revisions of all stores in a backup are raised. */
export interface RevisionRaise {
  /** Added to each revision. 0 keeps revisions and history. */
  readonly bump: number;
  /** The lowest result. Default: none. */
  readonly floor?: number;
}

/** The raise after which no fencing token repeats. @param wallMs the time of the restore */
export const raiseByClock = (wallMs: number): RevisionRaise => ({ bump: BUMP_MIN, floor: Math.floor(wallMs) * REVISIONS_PER_MS });

/** The revision of one store after a raise. */
export const raised = (revision: number, { bump, floor = 0 }: RevisionRaise): number => Math.max(revision + bump, floor);
