/**
 * Checks whether a member can listen on its configured addresses, which process uses them if not, and whether the members' addresses are
 * reachable.
 */
import { readFileSync, readdirSync, readlinkSync } from "node:fs";
import { createServer } from "node:net";
import { listenHost } from "../../../adapters/node-http/listen-host.ts";
import type { Settings } from "../../config/settings.ts";
import { connectError } from "../../connection/choose-ports.ts";
import type { Finding } from "./finding.ts";

const LISTENERS = ["listen-client-urls", "listen-peer-urls", "listen-metrics-urls"] as const;

/** Whether a process already listens on one of the member's client addresses. */
export async function isListening(settings: Settings): Promise<boolean> {
  const addresses = settings["listen-client-urls"].filter((url) => !url.startsWith("unix")).map(hostAndPort);
  for (const { host, port } of addresses) if ((await listenError(host, port)) === "EADDRINUSE") return true;
  return false;
}

/** Checks each address on which a member with these settings would listen. */
export async function listenAddresses(settings: Settings): Promise<Finding[]> {
  const wanted = LISTENERS.flatMap((flag) =>
    // Unix sockets need only write permission, not a free port.
    (settings[flag] ?? []).filter((url) => !url.startsWith("unix")).map((url) => ({ flag, ...hostAndPort(url) })),
  );
  // Several settings may have the same address.
  const distinct = new Map(wanted.map((one) => [`${one.host}:${one.port}`, one]));
  return Promise.all([...distinct].map(([address, { flag, host, port }]) => checkAddress(address, flag, host, port)));
}

async function checkAddress(address: string, flag: string, host: string, port: number): Promise<Finding> {
  const what = `address ${address}`;
  const code = await listenError(host, port);
  if (code === undefined) return { what, state: "ok", found: "free" };
  const other = `choose another one with --${flag}`;
  if (code === "EADDRNOTAVAIL") return { what, state: "bad", found: `not an address of this machine: ${other}` };
  if (code === "EACCES") return { what, state: "bad", found: `permission denied to listen there: ${other}, with a port from 1024 up` };
  if (code !== "EADDRINUSE") return { what, state: "bad", found: `cannot listen there (${code}): ${other}` };
  const holder = holderOf(port);
  if (holder === undefined)
    return { what, state: "warning", found: `in use by a process that this user cannot see. If it is not a member, ${other}` };
  if (/\bquorate\b.*\bserve\b/.test(holder.command)) return { what, state: "ok", found: `in use by a member (process ${holder.pid})` };
  return {
    what,
    state: "bad",
    found: `in use by process ${holder.pid} (${holder.command.replace(/^(.{60}).+/, "$1…")}): stop it, or ${other}`,
  };
}

/** Tries to listen on an address. @returns the code of the system's error; undefined if it works */
function listenError(host: string, port: number): Promise<string | undefined> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message));
    server.listen({ ...listenHost(host), port, exclusive: true }, () => server.close(() => resolve(undefined)));
  });
}

interface Holder {
  readonly pid: string;
  readonly command: string;
}

const LISTENING = "0A";

/** Finds the process that listens on a port, on Linux. Undefined on other systems, and for processes of other users unless run as root. */
function holderOf(port: number): Holder | undefined {
  const tables = ["/proc/net/tcp", "/proc/net/tcp6"].flatMap((path) =>
    (readOr(() => readFileSync(path, "utf8")) ?? "").split("\n").slice(1),
  );
  // sl local_address rem_address st tx:rx tr:when retrnsmt uid timeout inode
  const rows = tables.map((line) => line.trim().split(/\s+/));
  const digits = port.toString(16).toUpperCase().padStart(4, "0");
  const sockets = new Set(rows.flatMap((row) => (row[1]?.endsWith(`:${digits}`) && row[3] === LISTENING ? [`socket:[${row[9]}]`] : [])));
  if (sockets.size === 0) return undefined;
  for (const pid of readdirSync("/proc")) {
    if (!/^[0-9]+$/.test(pid)) continue;
    const files = readOr(() => readdirSync(`/proc/${pid}/fd`)) ?? [];
    if (!files.some((file) => sockets.has(readOr(() => readlinkSync(`/proc/${pid}/fd/${file}`)) ?? ""))) continue;
    const command = readOr(() => readFileSync(`/proc/${pid}/cmdline`, "utf8")) ?? "";
    return { pid, command: command.replaceAll("\0", " ").trim() };
  }
  return undefined;
}

/** Reads a file of /proc. Undefined if the process has ended or belongs to another user. */
function readOr<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

/**
 * Tries the peer URLs of the members that another member cannot reach. Those of the others prove nothing from this machine, because a
 * firewall should open them only to members.
 * @param missing names of the members that another one cannot reach
 * @param isPartitioned whether they are known to run. Otherwise they may be suspended, and the operating system still accepts connections
 */
export async function peerAddresses(
  members: readonly { readonly name?: string; readonly peerURLs?: readonly string[] }[],
  timeoutMs: number,
  { missing, isPartitioned }: { readonly missing: readonly string[]; readonly isPartitioned: boolean },
): Promise<Finding[]> {
  const urls = members.flatMap(({ name = "", peerURLs = [] }) => (missing.includes(name) ? peerURLs.map((url) => ({ name, url })) : []));
  const tried = await Promise.all(
    urls.map(async ({ name, url }) => {
      const { host, port } = hostAndPort(url);
      return { name, url, why: await connectError(host, port, timeoutMs) };
    }),
  );
  const missed = tried.filter(({ why }) => why !== undefined);
  if (missed.length > 0)
    return missed.map(({ name, url, why }) => ({
      what: `address ${url} of member ${name}`,
      state: "warning",
      found: `not reachable from this machine either (${why}). If the member is running, check that its --initial-advertise-peer-urls are right and open to the other members`,
    }));
  if (tried.length === 0 || isPartitioned) return [];
  const who = `${new Intl.ListFormat("en").format(missing)} ${missing.length === 1 ? "does" : "do"} not answer`;
  const found = `those that were tried accept connections from this machine, but ${who}: look for a suspended or overloaded process, or a blocked network`;
  return [{ what: "addresses of the members", state: "warning", found }];
}

/** The address of a URL, for a socket. */
export function hostAndPort(url: string): { readonly host: string; readonly port: number } {
  const { hostname, port, protocol } = new URL(url);
  return { host: hostname.replace(/^\[|\]$/g, ""), port: Number(port) || (protocol === "https:" ? 443 : 80) };
}
