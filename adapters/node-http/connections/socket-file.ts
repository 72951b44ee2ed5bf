/** Cleans up Unix socket files left behind by a killed process. */
import { lstatSync, rmSync } from "node:fs";
import { connect } from "node:net";

/** Removes a socket file that has no listener. Any other file stays, so that binding fails. */
export async function removeAbandoned(path: string): Promise<void> {
  if (lstatSync(path, { throwIfNoEntry: false })?.isSocket() !== true) return;
  const isRefused = await new Promise<boolean>((resolve) => {
    const socket = connect({ path });
    socket.once("connect", () => resolve(false)).once("error", (error: NodeJS.ErrnoException) => resolve(error.code === "ECONNREFUSED"));
    socket.once("connect", () => socket.destroy());
  });
  if (isRefused) rmSync(path, { force: true });
}
