/** Files of Unix sockets, which a process leaves behind when it is killed. */
import { lstatSync, rmSync } from "node:fs";
import { connect } from "node:net";

/** Removes the file of a socket on which nobody listens any more. Everything else stays, and so the address is in use. */
export async function removeAbandoned(path: string): Promise<void> {
  if (lstatSync(path, { throwIfNoEntry: false })?.isSocket() !== true) return;
  const isRefused = await new Promise<boolean>((resolve) => {
    const socket = connect({ path });
    socket.once("connect", () => resolve(false)).once("error", (error: NodeJS.ErrnoException) => resolve(error.code === "ECONNREFUSED"));
    socket.once("connect", () => socket.destroy());
  });
  if (isRefused) rmSync(path, { force: true });
}
