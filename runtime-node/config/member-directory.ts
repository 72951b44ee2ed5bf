/** Finds out whether a directory has a member's data, without opening it. */
import { statSync } from "node:fs";
import { join } from "node:path";
import { errorCode } from "../../adapters/file-storage/file-system.ts";
import { IDENTITY_NAME } from "../../adapters/file-storage/identity-file.ts";
import { NEW_CLUSTER_FOLDER, RESTORE_FOLDER } from "../snapshot/directory-swap.ts";

/** A damaged member and an interrupted recovery count as present: an empty start would hide them. */
export function memberDataIn(directory: string): "present" | "absent" | "unreadable" {
  const has = (name: string): boolean => statSync(join(directory, name), { throwIfNoEntry: false }) !== undefined;
  try {
    return [IDENTITY_NAME, "log", RESTORE_FOLDER, NEW_CLUSTER_FOLDER].some(has) ? "present" : "absent";
  } catch (error) {
    return errorCode(error) === "ENOTDIR" ? "absent" : "unreadable";
  }
}

/** Whether a directory has a complete member. For directories that no setting names, where a folder `log` proves nothing. */
export function hasIdentity(directory: string): boolean {
  try {
    return statSync(join(directory, IDENTITY_NAME)).isFile();
  } catch {
    return false;
  }
}

/** Follows links. False if either is missing or not accessible. */
export function isSameDirectory(one: string, other: string): boolean {
  try {
    const [a, b] = [statSync(one, { bigint: true }), statSync(other, { bigint: true })];
    return a.dev === b.dev && a.ino === b.ino;
  } catch {
    return false;
  }
}
