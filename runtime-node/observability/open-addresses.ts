/**
 * Warns at the start about a store that anyone in the network can change: it listens beyond this machine, and neither users nor client
 * certificates protect it.
 */
import { isIP } from "node:net";
import type { AuthView } from "../../core/store/auth/auth-store.ts";
import { type ClientUrl, formatUrl } from "../config/client-url.ts";

/** The port that the command line uses by default. */
const DEFAULT_PORT = 2379;

/**
 * @param listened the client addresses
 * @param requiresCertificate whether TLS connections need a client certificate
 * @returns the warning, with the commands that secure the store; undefined if it is not exposed
 */
export function openWarning(
  listened: readonly ClientUrl[],
  requiresCertificate: boolean,
  auth: Pick<AuthView, "enabled" | "user">,
): string | undefined {
  if (auth.enabled) return undefined;
  // The file of a Unix socket has permissions of its own.
  const open = listened.filter((url) => url.socket === undefined && !isLoopback(url.host) && !(url.secure && requiresCertificate));
  const [first] = open;
  if (first === undefined) return undefined;
  const near = formatUrl({ ...first, host: first.host === "0.0.0.0" || first.host === "::" ? "127.0.0.1" : first.host });
  const at = first.port === DEFAULT_PORT && !first.secure && near.includes("127.0.0.1") ? "" : ` --endpoints ${near}`;
  const steps = [...(auth.user("root") === undefined ? [`quorate user add root:PASSWORD${at}`] : []), `quorate auth enable${at}`];
  return (
    `anyone who can reach ${open.map(formatUrl).join(" or ")} can read and change everything, because authentication is off; ` +
    `turn it on with: ${steps.join(" && ")}`
  );
}

function isLoopback(host: string): boolean {
  return host === "localhost" || host === "::1" || (isIP(host) === 4 && host.startsWith("127."));
}
