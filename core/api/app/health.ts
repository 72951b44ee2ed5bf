/**
 * Health endpoints: `/health`, and `/livez` and `/readyz` of later releases of etcd. Each
 * check also has its own path (`/readyz/linearizable_read`). `?verbose` and `?exclude=NAME` are supported.
 * Source: etcd documentation, "Monitoring etcd".
 */
import { errorMessage } from "../../is-error.ts";
import { ZERO, type Bytes, ascii } from "../../bytes/bytes.ts";
import { utf8Encode } from "../../bytes/utf8.ts";
import { readOf } from "../../recipes/requests.ts";
import { isJoining } from "../../replica/cluster/joining.ts";
import type { Member } from "../../replica/member.ts";
import type { ApiReply, ApiRequest, Route } from "../http/exchange.ts";
import type { GatewayRelease } from "../v3/gateway/gateway-release.ts";
import { methodNotAllowedPage, textPage, withoutBody } from "../http/pages.ts";

/** Resolves if the check passes. @throws Error that describes the problem */
type Check = (member: Member) => Promise<void> | void;

const FIRST_KEY = readOf({ key: ZERO, end: ZERO }, { limit: 1, keysOnly: true });

const DRAINING = "[-]shutdown failed: the member is shutting down\n";
const LOCKED = "[-]root_password failed: the password of root is not set yet\n";

const serializableRead: Check = (member) => void member.store.range(FIRST_KEY);

const linearizableRead: Check = async (member) => {
  await member.readBarrier();
  member.store.range(FIRST_KEY);
};

const dataCorruption: Check = (member) => {
  if (member.store.effectiveAlarms().some(({ alarm }) => alarm === "corrupt")) throw new Error("alarm activated: CORRUPT");
};

const nonLearner: Check = (member) => {
  if (member.status().learner) throw new Error("not supported for learner");
};

/** In the order in which they are reported. */
const LIVE: readonly (readonly [string, Check])[] = [["serializable_read", serializableRead]];
const READY: readonly (readonly [string, Check])[] = [
  ["data_corruption", dataCorruption],
  ["serializable_read", serializableRead],
  ["linearizable_read", linearizableRead],
  ["non_learner", nonLearner],
];

/** Outcomes of one check of `/livez` or `/readyz`. */
export interface CheckCount {
  /** `livez` or `readyz`. */
  readonly type: string;
  readonly name: string;
  passed: number;
  failed: number;
  /** Whether it passed the last time. */
  isPassed: boolean;
}

/** Counters for metrics. */
export interface HealthCounts {
  /** Of `/health`. */
  success: number;
  failures: number;
  readonly checks: CheckCount[];
}

/** etcd has no checks for these states, so they are listed only when they fail. */
export interface HealthOptions {
  /** Whether the member is about to stop, so that `/readyz` fails. */
  readonly isDraining?: (() => boolean) | undefined;
  /** Whether clients are refused until the password of root is set, so that `/readyz` and `/health` fail. */
  readonly isLocked?: (() => boolean) | undefined;
}

/** @param release the etcd release whose JSON `/health` emulates */
export function healthRoutes(member: Member, counts: HealthCounts, options: HealthOptions, release: GatewayRelease = "3.4"): Route[] {
  const { isDraining, isLocked } = options;
  // Scripts compare the whole response body, so the field added by later releases is omitted.
  const healthy = ascii(release === "3.4" ? '{"health":"true"}' : '{"health":"true","reason":""}');
  const handle = onlyGet((request) => health(member, request, counts, healthy, options));
  const routes: Route[] = [{ method: "*", path: "/health", kind: "unary", handle }];
  for (const [type, known] of [
    ["livez", LIVE],
    ["readyz", READY],
  ] as const) {
    const checks = known.map(([name, check]) => {
      let count = counts.checks.find((one) => one.type === type && one.name === name);
      if (count === undefined) counts.checks.push((count = { type, name, passed: 0, failed: 0, isPassed: false }));
      return { check, count };
    });
    const add = (path: string, requested: typeof checks): void => {
      const answer: Route["handle"] = async (request) => {
        if (path === "/readyz" && isDraining?.() === true) return textPage(503, DRAINING);
        const reply = await report(member, request, requested);
        return path === "/readyz" && reply.status === 200 && isLocked?.() === true ? textPage(503, LOCKED) : reply;
      };
      routes.push({ method: "*", path, kind: "unary", handle: onlyGet(answer) });
    };
    add(`/${type}`, checks);
    for (const one of checks) add(`/${type}/${one.count.name}`, [one]);
  }
  return routes;
}

/** Refuses all methods except GET, including HEAD, as etcd does. */
export function onlyGet(handle: Route["handle"]): Route["handle"] {
  return (request) => {
    if (request.method === "GET") return handle(request);
    const refusal = methodNotAllowedPage("GET");
    return request.method === "HEAD" ? withoutBody(refusal) : refusal;
  };
}

/** Splits `?a=1&b` into names and values. They are not decoded, because the supported ones need no escapes. */
function parameters(query: string): [name: string, value: string][] {
  if (query === "") return [];
  return query.split("&").map((part) => {
    const at = part.indexOf("=");
    return at < 0 ? [part, ""] : [part.slice(0, at), part.slice(at + 1)];
  });
}

async function health(
  member: Member,
  request: ApiRequest,
  counts: HealthCounts,
  healthy: Bytes,
  { isLocked }: HealthOptions,
): Promise<ApiReply> {
  const requested = parameters(request.query);
  const excluded = requested.filter(([name]) => name === "exclude").map(([, value]) => value);
  const serializable = requested.some(([name, value]) => name === "serializable" && value === "true");
  const problem = await unhealthyBecause(member, excluded, serializable);
  const reason = problem ?? (!serializable && isLocked?.() === true ? "ROOT PASSWORD NOT SET YET" : undefined);
  const headers = { "content-type": "text/plain; charset=utf-8" };
  if (reason === undefined) {
    counts.success++;
    return { status: 200, headers, body: healthy };
  }
  counts.failures++;
  return {
    status: 503,
    headers: { ...headers, "quorate-reason": reason.replace(/[^\x20-\x7e]/g, " ") },
    body: utf8Encode(`{"health":"false","reason":${JSON.stringify(reason)}}\n`),
  };
}

async function unhealthyBecause(member: Member, excluded: readonly string[], serializable: boolean): Promise<string | undefined> {
  for (const { alarm } of member.store.effectiveAlarms()) {
    const name = alarm.toUpperCase();
    if (!excluded.includes(name)) return `ALARM ${name}`;
  }
  if (!serializable && member.status().leaderId === "0") return "RAFT NO LEADER";
  try {
    await (serializable ? serializableRead : linearizableRead)(member);
    // In etcd, a new voter serves every call once it is healthy.
    return !serializable && isJoining(member) ? "NOT PROMOTED YET" : undefined;
  } catch (error) {
    return `RANGE ERROR:${errorMessage(error)}`;
  }
}

async function report(
  member: Member,
  request: ApiRequest,
  checks: readonly { readonly check: Check; readonly count: CheckCount }[],
): Promise<ApiReply> {
  const requested = parameters(request.query);
  const excluded = new Set(requested.filter(([name]) => name === "exclude").map(([, value]) => value));
  let text = "";
  let failed = false;
  for (const { check, count } of checks) {
    const { name } = count;
    if (excluded.has(name)) continue;
    try {
      await check(member);
      count.isPassed = true;
      count.passed++;
      text += `[+]${name} ok\n`;
    } catch (error) {
      failed = true;
      count.isPassed = false;
      count.failed++;
      text += `[-]${name} failed: ${errorMessage(error)}\n`;
    }
  }
  if (failed) return { ...textPage(503, ""), body: utf8Encode(text + "\n") };
  const verbose = requested.some(([name]) => name === "verbose");
  return textPage(200, ((verbose ? text : "") + "ok\n") as Bytes);
}
