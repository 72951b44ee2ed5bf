/** Builds the APIs of a namespace, and what they share with its runners. */
import { createHash } from "node:crypto";
import { nextTick } from "../adapters/cron/next-tick.ts";
import { JwtTokens } from "../adapters/jwt/jwt-tokens.ts";
import { passwords, randomToken } from "../adapters/node-crypto/passwords.ts";
import { Authenticator } from "../core/access/authenticator.ts";
import { withBcrypt } from "../core/access/bcrypt-hashes.ts";
import { type App, createApp, bodyBytesMaxFor } from "../core/api/app/create-app.ts";
import { storeApis } from "../core/api/app/store-apis.ts";
import type { V1Sockets } from "../core/api/v1/routes.ts";
import { RequestRate } from "../core/api/http/request-rate.ts";
import type { V1Deps } from "../core/api/v1/framework/services.ts";
import { decodeBase64 } from "../core/bytes/base64.ts";
import { toUint8Array } from "../core/bytes/bytes.ts";
import type { Replica } from "../core/replica/replica.ts";
import { identitiesOf } from "./identities.ts";
import { workerOutbound, workerProber } from "./outbound.ts";
import { QuietLeases } from "./quiet-leases.ts";
import type { Subrequests } from "./subrequests.ts";
import { after, clock, every, randomBytes } from "./host.ts";
import { COMMIT } from "./version.ts";
import type { MemberOptions } from "./member-options.ts";

/** The same as in etcd with its default election timeout. */
const MIN_LEASE_TTL_SECONDS = 2;

/** @param tokenKey see `InitialData` */
export function createAuthenticator(options: MemberOptions, replica: Replica, tokenKey: string): Authenticator {
  const { settings } = options;
  const secret = toUint8Array(decodeBase64(tokenKey)!);
  return new Authenticator({
    member: replica,
    // Workers have no threads, but bcrypt hashes are rare: they only come from etcd imports.
    passwords: withBcrypt(passwords, async (password, hash) => (await import("bcryptjs")).compare(password, hash)),
    randomToken,
    monotonicMs: () => clock.monotonicMs(),
    wallMs: () => clock.wallMs(),
    hostNamesUsers: true, // the owner
    audit: options.audit,
    identities: identitiesOf(settings, (message, details) => options.onNotice("warn", message, details)),
    // Tokens in memory would be lost when the object sleeps, so tokens are signed and contain the user name.
    signedTokens: new JwtTokens({
      algorithm: "HS256",
      signingKey: secret,
      verifyingKey: secret,
      ttlMs: settings.authTokenTtlMs,
      wallMs: () => clock.wallMs(),
    }),
  });
}

interface Parts extends Pick<V1Deps, "authenticator" | "scheduler" | "namespaceExists" | "jobProblems"> {
  readonly replica: Replica;
  readonly subrequests: Subrequests;
}

/** The dependencies of the v1 API and of the runners. */
export function createV1Deps({ settings, version, onError, onNotice }: MemberOptions, { replica, subrequests, ...parts }: Parts): V1Deps {
  return {
    ...parts,
    member: replica,
    maxTxnOps: settings.maxTxnOps,
    maxRequestBytes: settings.maxRequestBytes,
    minLeaseTtlSeconds: MIN_LEASE_TTL_SECONDS,
    after,
    randomBytes,
    wallMs: () => clock.wallMs(),
    monotonicMs: () => clock.monotonicMs(),
    onInternalError: (error) => onError(error, { what: "a request of the v1 API" }),
    onWarning: (message, details) => onNotice("warn", message, details),
    onJobRefused: ({ job, subject, error }) => onError(error, { what: `${job} ${subject}` }),
    version,
    commit: COMMIT,
    nextTick,
    leasePolicy: new QuietLeases(replica),
    outbound: workerOutbound(settings, subrequests),
    prober: workerProber(settings, subrequests),
  };
}

/** The HTTP app with all APIs, and their WebSockets. */
export function createApis({ settings, onError }: MemberOptions, replica: Replica, v1: V1Deps): { app: App; sockets: V1Sockets } {
  const { routes, sockets } = storeApis({
    v1,
    every,
    sha256: () => createHash("sha256"),
    hasV2: settings.enableV2,
    onInternalError: (error) => onError(error, { what: "a request of the v3 API" }),
  });
  const app = createApp({
    member: replica,
    routes,
    sockets,
    access: { corsOrigins: settings.corsOrigins, hosts: ["*"], corsSetting: "the variable CORS" },
    rate: new RequestRate(
      () => replica.defaultKeyspace.store.limits.requestsPerSecond,
      () => clock.monotonicMs(),
    ),
    pageUrls: () => [], // there are no other members
    bodyBytesMax: bodyBytesMaxFor(settings.maxRequestBytes),
    onError: (error, request) => onError(error, { ...request }),
  });
  return { app, sockets };
}
