/**
 * What a command and its supervisor exchange, as lines over a loopback connection:
 *
 * 1. The supervisor sends its secret, because any local user can connect.
 * 2. The command sends a `StartRequest` in JSON.
 * 3. The supervisor sends the `Outcome` in JSON once the program has ended.
 *
 * If the command closes its side before that, or dies, the supervisor terminates the program.
 */
import type { Environment } from "./installed.ts";

/** The argument that makes `quorate` a supervisor. It is not for users. */
export const SUPERVISOR_FLAG = "--internal-supervisor";
/** The supervisor's variable with the `SupervisorSettings` in JSON. */
export const SETTINGS_VARIABLE = "QUORATE_SUPERVISOR";

export interface SupervisorSettings {
  readonly port: number;
  readonly supervisorSecret: string;
  /** If the command dies early, another user can listen on its port, and must not get a program started. */
  readonly commandSecret: string;
  /** The path of taskkill.exe. */
  readonly taskkill: string;
}

export interface StartRequest {
  readonly commandSecret: string;
  readonly command: readonly string[];
  readonly env: Environment;
  readonly cwd: string;
}
