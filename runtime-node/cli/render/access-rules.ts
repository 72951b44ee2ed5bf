/** Access control lists and extended attributes. Node has no API for them, so this runs the system's programs. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import type { FileHandle } from "node:fs/promises";
import { text } from "node:stream/consumers";

/** Prints the entries of an ACL, where GNU's cp is missing. */
const LIST_ACL: Partial<Record<NodeJS.Platform, readonly string[]>> = {
  linux: ["getfacl", "--skip-base"],
  darwin: ["ls", "-lde"],
};

/** A line such as `user::rw-` of getfacl, or ` 0: user:www allow read` of ls. */
const ACL_ENTRY = /^(user:| *\d+: )/m;

/**
 * Gives a new file the ACL of another. With GNU's cp, it also gets the extended attributes and the SELinux label, as far as this user may
 * set them. The new file is passed by its descriptor, because whoever can write to its directory could replace its name with a link.
 * @param from an absolute path
 * @returns false if the other file is known to have an ACL that the new one lacks
 */
export async function copyAccessRules(from: string, to: FileHandle): Promise<boolean> {
  if (process.platform === "linux") {
    const copy = ["cp", "--attributes-only", "--preserve=all", "--no-preserve=timestamps"];
    const { isDone, output } = await run([...copy, from, "/proc/self/fd/3"], to.fd);
    if (isDone || output.includes("permissions for")) return isDone;
  }
  const list = LIST_ACL[process.platform];
  return list === undefined || !ACL_ENTRY.test((await run([...list, from])).output);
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
