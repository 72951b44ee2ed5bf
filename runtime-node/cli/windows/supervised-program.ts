/**
 * Runs a program on Windows so that its processes can be terminated, and do not outlive this process.
 *
 * Windows has no process groups. `taskkill /t` finds a program's processes through their parents, so its first process must still run. But
 * when Node dies, Windows terminates its direct children, and only those. A detached child would survive, but has no console. So the program
 * runs below a supervisor, which survives because it is not a direct child:
 *
 *     quorate → cmd.exe → supervisor → program → its processes
 *
 * A process whose parent has exited is not found, like one that leaves its process group on other systems.
 */
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { type AddressInfo, type Server, type Socket, createServer } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import type { Environment } from "./installed.ts";
import type { Outcome } from "./start-program.ts";
import { SETTINGS_VARIABLE, SUPERVISOR_FLAG, type StartRequest, type SupervisorSettings } from "./supervisor-protocol.ts";

export interface SupervisedProgram {
  /** The signal, if the program has no outcome because of it. Rejects if the supervisor cannot be started, or dies. */
  readonly ended: Promise<Outcome | { readonly signal: NodeJS.Signals }>;
  /** Terminates all processes of the program, except for SIGINT: that is Ctrl-C, which they get from the console. */
  readonly send: (signal: NodeJS.Signals) => void;
}

/** Starts a program. @param input what it reads from standard input. Default: that of this process */
export function startSupervised(command: readonly string[], env: Environment, input?: Uint8Array): SupervisedProgram {
  let signal: NodeJS.Signals | undefined;
  let connection: Socket | undefined;
  const run = async (): SupervisedProgram["ended"] => {
    const commandSecret = randomUUID();
    const { socket, nextLine } = await startSupervisor(commandSecret, input);
    connection = socket;
    const request: StartRequest = { commandSecret, command, env, cwd: process.cwd() };
    if (signal === undefined) socket.write(`${JSON.stringify(request)}\n`);
    else socket.end();
    const line = await nextLine;
    if (line === undefined) throw new Error("its supervisor process was terminated");
    return JSON.parse(line) as Outcome;
  };
  return {
    // Until the program starts, Ctrl-C also ends the supervisor.
    ended: run().catch((error: Error) => (signal === undefined ? Promise.reject(error) : { signal })),
    send: (one) => {
      signal = one;
      if (one !== "SIGINT") connection?.end();
    },
  };
}

interface Connection {
  readonly socket: Socket;
  /** The line after the secret. Undefined if the connection closes first. */
  readonly nextLine: Promise<string | undefined>;
}

/** The `quorate` command, from this file in a clone, or from the bundle in `dist/quorate`. */
const SCRIPT = import.meta.url.endsWith(".ts") ? "../../quorate.js" : "../../runtime-node/quorate.js";

async function startSupervisor(commandSecret: string, input: Uint8Array | undefined): Promise<Connection> {
  const system = join(process.env["SystemRoot"] ?? "C:\\Windows", "System32");
  const taskkill = join(system, "taskkill.exe");
  if (!existsSync(taskkill)) throw new Error(`it could not be terminated later, because ${taskkill} is missing`);
  const server = createServer();
  try {
    await once(server.listen(0, "127.0.0.1"), "listening");
    const { port } = server.address() as AddressInfo;
    const settings: SupervisorSettings = { port, supervisorSecret: randomUUID(), commandSecret, taskkill };
    // The paths are in variables, because cmd.exe would expand a % in them.
    const line = `"%QUORATE_RUNTIME%" ${"deno" in process.versions ? "run -A " : ""}"%QUORATE_SCRIPT%" ${SUPERVISOR_FLAG}`;
    const paths = { QUORATE_RUNTIME: process.execPath, QUORATE_SCRIPT: fileURLToPath(new URL(SCRIPT, import.meta.url)) };
    const shell = spawn(join(system, "cmd.exe"), ["/d", "/v:off", "/s", "/c", `"${line}"`], {
      stdio: [input === undefined ? "inherit" : "pipe", "inherit", "inherit"],
      env: { ...process.env, ...paths, [SETTINGS_VARIABLE]: JSON.stringify(settings) },
      ...(process.cwd().startsWith("\\\\") ? { cwd: system } : {}), // cmd.exe rejects a network path
      windowsVerbatimArguments: true,
    });
    shell.stdin?.on("error", () => {}); // the program may end without reading everything
    shell.stdin?.end(input);
    const exited = once(shell, "exit").then(([code]) => Promise.reject(new Error(`its supervisor process exited with code ${code}`)));
    return await Promise.race([accept(server, settings.supervisorSecret), exited]);
  } finally {
    server.close();
  }
}

/** Waits for the connection whose first line is the secret. */
function accept(server: Server, secret: string): Promise<Connection> {
  return new Promise((resolve) => {
    server.on("connection", (socket) => {
      socket.unref(); // a connection of another program must not keep this process alive
      const lines = createInterface({ input: socket });
      for (const source of [socket, lines]) source.on("error", () => {}); // followed by "close"
      lines.once("line", (first) => {
        if (first !== secret) return void socket.destroy();
        const nextLine = new Promise<string | undefined>((settle) => {
          lines.once("line", settle);
          socket.once("close", () => settle(undefined));
        });
        resolve({ socket: socket.ref(), nextLine });
      });
    });
  });
}
