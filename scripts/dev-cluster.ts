/**
 * `npm run dev`: runs three members on this machine for experiments, and prints their status every second. Type `kill b` to end a member as
 * `kill -9` does, `start b` to start it again, and `pause b` and `go b` to stop and resume its process.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";

interface Member {
  readonly name: string;
  readonly client: string;
  readonly peer: string;
  process: ChildProcess | null;
}

/** Client and peer ports of each member, as in etcd's example cluster. */
const PORTS = [2379, 2380, 22379, 22380, 32379, 32380];
const USAGE = `Usage: npm run dev -- [--port PORT | PORTS]

Runs three members on this machine, and prints their status every second.

  --port PORT   use six ports from this one on
  PORTS         use these six, separated by commas: the client and peer port of each member
                (default: ${PORTS.join(",")})`;
const MEMBERS: readonly Member[] = import.meta.main ? membersAt(portsFrom(process.argv.slice(2))) : [];
const SCRIPT = fileURLToPath(new URL("../runtime-node/quorate.js", import.meta.url));
const STATUS_MS = 1_000;
const ANSWER_MS = 500;
/** Time that members have to shut down before they are killed. */
const END_MS = 5_000;

/** Parses the command line. Exits after `--help` or a usage error. */
function portsFrom(args: readonly string[]): readonly number[] {
  const end = (message: string, code: number): never => {
    (code === 0 ? console.log : console.error)(message);
    process.exit(code);
  };
  try {
    const options = { help: { type: "boolean", short: "h" }, port: { type: "string" } } as const;
    const { values, positionals } = parseArgs({ args: [...args], options, allowPositionals: true });
    if (values.help === true) return end(USAGE, 0);
    if (values.port === undefined && positionals.length === 0) return PORTS;
    const first = Number(values.port);
    const ports = values.port === undefined ? positionals.join(",").split(",").map(Number) : PORTS.map((_, n) => first + n);
    const areValid = ports.every((port) => Number.isInteger(port) && port >= 1 && port <= 65_535) && new Set(ports).size === PORTS.length;
    if (areValid && ports.length === PORTS.length && (values.port === undefined || positionals.length === 0)) return ports;
    return end(`expected one port after --port, or ${PORTS.length} different ports, each from 1 to 65535\n\n${USAGE}`, 2);
  } catch (error) {
    return end(`${(error as Error).message.split(". ")[0]}\n\n${USAGE}`, 2);
  }
}

/** @param ports client and peer port of each of the three members */
function membersAt(ports: readonly number[]): Member[] {
  const at = (n: number): string => `http://127.0.0.1:${ports[n] ?? 0}`;
  return ["a", "b", "c"].map((name, n) => ({ name, client: at(2 * n), peer: at(2 * n + 1), process: null }));
}

function start(member: Member): void {
  if (member.process !== null) return;
  const initial = MEMBERS.map(({ name, peer }) => `${name}=${peer}`).join(",");
  const addresses = [
    "--listen-client-urls",
    member.client,
    "--listen-peer-urls",
    member.peer,
    "--initial-advertise-peer-urls",
    member.peer,
  ];
  const flags = ["--name", member.name, "--data-dir", `quorate.dev/${member.name}`, "--initial-cluster", initial, "--log-level", "warn"];
  // In its own process group: Ctrl-C reaches whole groups, and a second signal would end the members at once.
  const child = spawn(process.execPath, [SCRIPT, "serve", ...flags, ...addresses], {
    detached: true,
    stdio: ["ignore", "ignore", "inherit"],
  });
  member.process = child;
  child.once("error", (error) => console.error(`${member.name} cannot be started: ${error.message}`));
  child.once("exit", (code, signal) => {
    if (member.process === child) member.process = null;
    console.log(`${member.name} ended (${signal ?? code})`);
  });
}

interface Status {
  readonly id: string;
  readonly leader: string;
  readonly term: string;
  readonly commit: number;
  readonly revision: string;
}

async function statusOf(member: Member): Promise<Status | null> {
  try {
    const reply = await fetch(`${member.client}/v3/maintenance/status`, {
      method: "POST",
      body: "{}",
      signal: AbortSignal.timeout(ANSWER_MS),
    });
    const body = (await reply.json()) as { header: Record<string, string>; leader?: string; raftTerm: string; raftIndex: string };
    const { member_id: id = "", revision = "" } = body.header;
    return { id, revision, leader: body.leader ?? "0", term: body.raftTerm, commit: Number(body.raftIndex) };
  } catch {
    return null; // shown as down
  }
}

/** Describes the cluster in one line: leader, term, and the lag of each member. */
export function describeStatuses(statuses: ReadonlyMap<string, Status | null>): string {
  const known = [...statuses].filter((one): one is [string, Status] => one[1] !== null);
  const newest = known.reduce<Status | null>(
    (best, [, status]) => (best === null || Number(status.term) > Number(best.term) ? status : best),
    null,
  );
  const leader = known.find(([, { id, leader: led, term }]) => id === led && term === newest?.term)?.[0] ?? "none";
  const commit = Math.max(0, ...known.map(([, status]) => status.commit));
  const lags = [...statuses].map(
    ([name, status]) => `${name} ${status === null ? "down" : status.commit === commit ? "ok" : `-${commit - status.commit}`}`,
  );
  return `leader ${leader.padEnd(4)}  term ${newest?.term ?? "?"}  commit ${commit}  revision ${newest?.revision ?? "?"}  lag: ${lags.join(", ")}`;
}

async function printStatus(): Promise<void> {
  const statuses = await Promise.all(MEMBERS.map(async (member) => [member.name, await statusOf(member)] as const));
  console.log(describeStatuses(new Map(statuses)));
}

const COMMANDS: Readonly<Record<string, (member: Member) => void>> = {
  start,
  kill: (member) => void member.process?.kill("SIGKILL"),
  pause: (member) => void member.process?.kill("SIGSTOP"),
  go: (member) => void member.process?.kill("SIGCONT"),
};

function obey(line: string): void {
  const [word = "", name = ""] = line.trim().split(/\s+/);
  if (word === "") return;
  const [command, member] = [COMMANDS[word], MEMBERS.find((one) => one.name === name)];
  if (command === undefined || member === undefined) console.log(`expected one of ${Object.keys(COMMANDS).join(", ")} and one of a, b, c`);
  else command(member);
}

function end(): void {
  for (const { process: child } of MEMBERS) {
    child?.kill("SIGCONT");
    child?.kill("SIGTERM");
  }
  setTimeout(() => {
    for (const { process: child } of MEMBERS) child?.kill("SIGKILL");
    process.exit(1);
  }, END_MS).unref();
  const ending = setInterval(() => {
    if (MEMBERS.every((member) => member.process === null)) {
      clearInterval(ending);
      process.exit(0);
    }
  }, 50);
}

if (import.meta.main) {
  console.log(`Three members: ${MEMBERS.map(({ name, client }) => `${name} on ${client}`).join(", ")}; data in ./quorate.dev`);
  console.log("Commands: kill a, start a, pause a, go a. Ctrl-C stops all members.");
  MEMBERS.forEach(start);
  const statusTimer = setInterval(() => void printStatus(), STATUS_MS);
  createInterface({ input: process.stdin }).on("line", obey);
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    process.once(signal, () => {
      clearInterval(statusTimer);
      end();
    });
  }
}
