/** The local addresses at which an app may serve its jobs. */
import { connect } from "node:net";
import { CommandError, EXIT } from "../../exit-codes.ts";

/** The defaults of Next.js, Astro, Vite, Deno and Wrangler, and the ports that they take if those are in use. */
export const USUAL_PORTS: readonly number[] = [3000, 3001, 3002, 4321, 5173, 5174, 8000, 8787, 8788];
/** The paths that the guides use. */
export const USUAL_PATHS: readonly string[] = ["/api/jobs", "/jobs"];
/** A server that listens on `localhost` has only one of these. */
const LOOPBACK = ["127.0.0.1", "[::1]"];
const CONNECT_MS = 1_000;
const PORT_MAX = 65_535;

/** The addresses that a `--url` stands for. @throws CommandError */
export function addressesOf(text: string): URL[] {
  const url = /^https?:\/\//i.test(text) && URL.canParse(text) ? new URL(text) : undefined;
  if (url === undefined || ![...LOOPBACK, "localhost"].includes(url.hostname))
    throw new CommandError(`--url is ${JSON.stringify(text)}; expected a local address such as http://localhost:3000/api/jobs`, EXIT.usage);
  // A certificate is issued for the name.
  if (url.hostname !== "localhost" || url.protocol === "https:") return [url];
  return LOOPBACK.map((hostname) => Object.assign(new URL(url), { hostname }));
}

/** The addresses to try without `--url`. Call it before the command starts. */
export async function guessAddresses(
  command: readonly string[],
  portVariable: string | undefined,
  usualPorts: readonly number[] = USUAL_PORTS,
): Promise<URL[]> {
  const flag = / (?:--port|-p)[ =](\d+)(?: |$)/.exec(command.join(" "))?.[1];
  const given = [flag, portVariable].map(Number).find((port) => Number.isInteger(port) && port > 0 && port <= PORT_MAX);
  const ports = given === undefined ? usualPorts : [given];
  const all = ports.flatMap((port) => USUAL_PATHS.flatMap((path) => addressesOf(`http://localhost:${port}${path}`)));
  if (given !== undefined || command.length === 0) return all;
  // A server that is already running belongs to another project, and should get no requests.
  const taken = await filterListening(all);
  return all.filter((url) => !taken.includes(url));
}

/** The addresses whose port is open. It sends no request, so nothing appears in the app's log. */
export async function filterListening(addresses: readonly URL[]): Promise<URL[]> {
  const origins = [...new Set(addresses.map(({ origin }) => origin))];
  const isOpen = await Promise.all(origins.map((origin) => isListening(new URL(origin))));
  return addresses.filter(({ origin }) => isOpen[origins.indexOf(origin)]);
}

function isListening({ hostname, port, protocol }: URL): Promise<boolean> {
  const socket = connect({
    host: hostname.replace(/[[\]]/g, ""),
    port: Number(port || (protocol === "https:" ? 443 : 80)),
    timeout: CONNECT_MS,
  });
  return new Promise<boolean>((resolve) => {
    for (const event of ["connect", "error", "timeout"]) socket.on(event, () => resolve(event === "connect"));
  }).finally(() => socket.destroy());
}
