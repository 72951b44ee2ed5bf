/** Access control lists and extended attributes. Node has no API for them, so this runs the system's programs. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import type { FileHandle } from "node:fs/promises";
import { join } from "node:path";
import { text } from "node:stream/consumers";

/** Prints the entries of an ACL, where GNU's cp is missing. */
const LIST_ACL: Partial<Record<NodeJS.Platform, readonly string[]>> = {
  linux: ["getfacl", "--skip-base"],
  darwin: ["ls", "-lde"],
};

/** A line such as `user::rw-` of getfacl, or ` 0: user:www allow read` of ls. */
const ACL_ENTRY = /^(user:| *\d+: )/m;

/** An entry of icacls that is not inherited, such as `PC\ann:(F)`. */
const OWN_WINDOWS_ENTRY = /:\((?!I\))/;

/**
 * Gives a new file the ACL of another. With GNU's cp, it also gets the extended attributes and the SELinux label, as far as this user may
 * set them. The new file is changed by its descriptor, because whoever can write to its directory could replace its name with a link.
 * @param from the absolute path and the mode of a file in the same directory
 * @returns false if their ACLs may differ
 */
export async function copyAccessRules(
  from: { readonly path: string; readonly mode: number },
  to: { readonly path: string; readonly file: FileHandle },
): Promise<boolean> {
  if (process.platform === "win32") {
    const { isDone, output } = await run([join(process.env["SystemRoot"] ?? "C:\\Windows", "System32", "icacls.exe"), from.path]);
    return isDone && !OWN_WINDOWS_ENTRY.test(output);
  }
  if (process.platform === "linux") {
    const copy = ["cp", "--attributes-only", "--preserve=all", "--no-preserve=timestamps"];
    const { isDone, output } = await run([...copy, from.path, "/proc/self/fd/3"], to.file.fd);
    if (isDone || output.includes("permissions for")) return isDone;
  }
  const list = LIST_ACL[process.platform];
  // The new file may have inherited an ACL from its directory.
  const listed = list && (await run([...list, from.path, to.path]));
  if (listed?.isDone === true) return !ACL_ENTRY.test(listed.output);
  // With an ACL, the group's bits are its mask. Without that ACL, they would open a private file to the whole group.
  return (from.mode & 0o044) !== 0o040;
}

/** Runs a program, which may not be installed. @param descriptor becomes its descriptor 3 */
async function run([program, ...args]: readonly string[], descriptor?: number): Promise<{ isDone: boolean; output: string }> {
  const child = spawn(program!, args, { stdio: ["ignore", "pipe", "pipe", descriptor], env: { ...process.env, LC_ALL: "C" } });
  try {
    const [[code], ...outputs] = await Promise.all([once(child, "close"), text(child.stdout!), text(child.stderr!)]);
    return { isDone: code === 0, output: outputs.join("\n") };
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return { isDone: false, output: "" };
    throw error;
  }
}
