/** The process that runs a program on Windows, and terminates its process tree. supervised-program.ts explains why it exists. */
import { spawnSync } from "node:child_process";
import { connect } from "node:net";
import { createInterface } from "node:readline";
import { printError } from "../../visible-text.ts";
import { startProgram } from "./start-program.ts";
import { SETTINGS_VARIABLE, type StartRequest, type SupervisorSettings } from "./supervisor-protocol.ts";

/** The exit code of taskkill if a process has ended in the meantime. */
const NOT_FOUND = 128;

/** Runs one program for the command that has started this process. */
export async function supervise(): Promise<void> {
  const { port, supervisorSecret, commandSecret, taskkill } = JSON.parse(process.env[SETTINGS_VARIABLE]!) as SupervisorSettings;
  const socket = connect({ host: "127.0.0.1", port, allowHalfOpen: true });
  const lines = createInterface({ input: socket });
  // The connection of a killed process is reset. Nobody is left to report that to.
  for (const source of [socket, lines]) source.on("error", () => {});
  const abandoned = new Promise<undefined>((resolve) => {
    for (const event of ["end", "close"]) socket.once(event, () => resolve(undefined));
  });
  socket.write(`${supervisorSecret}\n`);
  const line = await Promise.race([new Promise<string>((resolve) => lines.once("line", resolve)), abandoned]);
  const request = line === undefined ? undefined : (JSON.parse(line) as StartRequest);
  if (request?.commandSecret !== commandSecret) return void socket.destroy();
  // The console sends these to the program too, and this process must outlast it.
  for (const signal of ["SIGINT", "SIGBREAK", "SIGHUP"]) process.on(signal, () => {});
  const { pid, ended } = startProgram(request.command, request.env, request.cwd);
  if ((await Promise.race([ended, abandoned])) === undefined && pid !== undefined) terminateTree(taskkill, pid);
  socket.end(`${JSON.stringify(await ended)}\n`);
}

/** Blocks, so that the program's handle stays open and Windows cannot give its ID to another process. */
function terminateTree(taskkill: string, pid: number): void {
  const { status, error, stdout, stderr } = spawnSync(taskkill, ["/pid", String(pid), "/t", "/f"], { encoding: "utf8", windowsHide: true });
  if (status !== 0 && status !== NOT_FOUND) {
    const reason = error?.message ?? (stderr || stdout).trim();
    printError(`processes that the program has started may still run, because taskkill failed: ${reason}`);
  }
  try {
    process.kill(pid, "SIGKILL");
  } catch (failure) {
    const { code, message } = failure as NodeJS.ErrnoException;
    if (code !== "ESRCH" && status !== 0) printError(`the program cannot be terminated: ${message}`);
  }
}
