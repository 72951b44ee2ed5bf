/** Starts Quorate, etcd and Redis with authentication and TLS. Each also has a port without TLS, which only the setup uses. */
import { readFileSync } from "node:fs";
import tls from "node:tls";
import { Authority, type Issued } from "../test/support/access/authority.ts";
import { freePort } from "../test/support/host/free-port.ts";
import { HAS_V2 } from "../test/support/programs/start-etcd.ts";
import { tempDir } from "../test/support/host/temp-dir.ts";
import { PASSWORD, USER, enableAuthentication, grantPrefixes } from "./authentication.ts";
import type { Defer } from "./cleanup.ts";
import { type Contender, contenders } from "./contender.ts";
import { jsonSender } from "./load/json-sender.ts";
import { ETCD_PREFIXES, GRANTS } from "./load/production-operations.ts";
import { base64 } from "./load/requests.ts";
import { packageProblem } from "./peers/packages.ts";
import { redisProblem, startRedis } from "./redis.ts";
import type { Progress } from "./row.ts";
import type { Access } from "./secured-clients.ts";

const NAMESPACE = "shop";

/** A running store. */
export interface SecuredStore {
  readonly name: string;
  readonly pid: number;
  /** The access for one more client. In Quorate, each has its own token, so that the calls of two clients never share a request. */
  readonly newAccess: () => Promise<Access>;
}

interface Setup extends Issued {
  /** The authority's certificate. */
  readonly ca: string;
  readonly defer: Defer;
}

function trustedCertificate(defer: Defer): Setup {
  const authority = new Authority(tempDir("certificates"));
  const setup: Setup = { ...authority.issue("server"), ca: readFileSync(authority.cert, "utf8"), defer };
  // fetch has no option for the authority.
  const trusted = tls.getCACertificates();
  tls.setDefaultCACertificates([setup.ca]);
  defer(() => tls.setDefaultCACertificates(trusted));
  return setup;
}

/** @returns Quorate, another release of it if one is compared, and their certificate */
export async function startSecuredQuorates(grants: readonly string[], defer: Defer): Promise<Issued & { stores: SecuredStore[] }> {
  const setup = trustedCertificate(defer);
  const stores: SecuredStore[] = [];
  for (const contender of contenders()) if (contender.api === "quorate") stores.push(await securedQuorate(contender, setup, grants));
  return { ...setup, stores };
}

/** @returns Quorate, and the peers that are installed */
export async function startSecuredStores(defer: Defer, progress: Progress): Promise<SecuredStore[]> {
  const setup = trustedCertificate(defer);
  const stores: SecuredStore[] = [];
  for (const contender of contenders()) stores.push(await (contender.api === "etcd" ? securedEtcd : securedQuorate)(contender, setup));
  if (stores.length === 1) progress("etcd is not installed, so it is skipped");
  const problem = redisProblem() ?? packageProblem("ioredis");
  if (problem === undefined) stores.push(await securedRedis(setup));
  else progress(`${problem}, so Redis is skipped`);
  return stores;
}

async function startWithTls(contender: Contender, { cert, key, defer }: Setup): Promise<{ pid: number; plain: string; secure: string }> {
  const port = await freePort();
  const [plain, secure] = [`http://127.0.0.1:${port}`, `https://127.0.0.1:${await freePort()}`];
  // etcd recommends a port for gRPC alone, which avoids Go's general HTTP server. Old releases lack the flag.
  const listeners =
    contender.api === "etcd" && !HAS_V2
      ? [`--listen-client-urls=${secure}`, `--listen-client-http-urls=${plain}`]
      : [`--listen-client-urls=${plain},${secure}`];
  const flags = [...listeners, `--cert-file=${cert}`, `--key-file=${key}`];
  if (contender.api === "quorate") flags.push(`--namespaces=${NAMESPACE}`);
  const server = await contender.start({ port, dataDir: tempDir("secured") }, { flags });
  defer(() => server.stop());
  return { pid: server.pid, plain, secure };
}

async function securedQuorate(contender: Contender, setup: Setup, allow: readonly string[] = GRANTS): Promise<SecuredStore> {
  const { pid, secure } = await startWithTls(contender, setup);
  const url = `${secure}/ns/${NAMESPACE}`;
  await enableAuthentication(url, (send) => send("POST", `/v1/roles/${USER}/grant`, { allow }));
  const asUser = jsonSender(url, { authorization: `Basic ${base64(`${USER}:${PASSWORD}`)}` });
  const newAccess = async (): Promise<Access> => {
    const { token } = await asUser<{ token: string }>("POST", "/v1/tokens", { allow, ttl: "1d" });
    return { api: "quorate", url, ca: setup.ca, secret: token };
  };
  return { name: contender.name, pid, newAccess };
}

async function securedEtcd(contender: Contender, setup: Setup): Promise<SecuredStore> {
  const { pid, plain, secure } = await startWithTls(contender, setup);
  await enableAuthentication(plain, (send) => grantPrefixes(send, ETCD_PREFIXES));
  const access: Access = { api: "etcd", url: secure, ca: setup.ca, user: USER, secret: PASSWORD };
  return { name: contender.name, pid, newAccess: async () => access };
}

async function securedRedis({ cert, key, ca, defer }: Setup): Promise<SecuredStore> {
  const port = await freePort();
  const server = await startRedis({
    requirepass: PASSWORD,
    "tls-port": `${port}`,
    "tls-cert-file": cert,
    "tls-key-file": key,
    "tls-auth-clients": "no",
  });
  defer(() => server.stop());
  const access: Access = { api: "redis", url: `rediss://127.0.0.1:${port}`, ca, secret: PASSWORD };
  return { name: "Redis", pid: server.pid, newAccess: async () => access };
}
