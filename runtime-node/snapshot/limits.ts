/** Constants of backup and recovery that several files use. */

/**
 * Amount by which a restore raises the revision: it must exceed the number of writes since the backup. It cannot depend on the time,
 * because members that are restored separately must arrive at the same state.
 */
export const BUMP_REVISION_DEFAULT = 1_000_000;
