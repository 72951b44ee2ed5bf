import { describe, expect, test } from "vitest";
import { readSettings } from "./config/config.ts";
import { ProtectedMode, type ProtectedModeOptions, checkPeerAccess, peerGuard } from "./protected-mode.ts";

const [NEAR, FAR] = ["127.0.0.1:1", "192.0.2.2:1"];
const CONSENT = { ALLOW_NONE_AUTHENTICATION: "yes" };

function modeWith(options: Partial<ProtectedModeOptions> = {}, flags = {}): ProtectedMode {
  const mode = new ProtectedMode({
    settings: readSettings(flags, {}),
    hasConsent: false,
    requiresCertificate: false,
    hasUsers: () => false,
    hasProtectedNamespace: () => false,
    clientUrls: () => ["http://a.example:2379"],
    ...options,
  });
  mode.hasCaughtUp = true;
  return mode;
}

const refusalOf = (mode: ProtectedMode, from: string | undefined, { host = "localhost", path = "/v1/kv/k", isSecure = false } = {}) =>
  mode.refuseHttp({ from, isSecure, path, header: () => host })?.message;

describe("clients", () => {
  test.each([NEAR, "127.8.0.1:1", "[::1]:1", undefined])("%s is this machine", (from) => {
    expect(refusalOf(modeWith(), from)).toBeUndefined();
  });

  test.each([FAR, "[2001:db8::1]:1", "[::1:1]:1", "10.127.0.1:1"])("%s is told how to set a password", (from) => {
    expect(refusalOf(modeWith(), from)).toMatch(/ETCD_ROOT_PASSWORD.*ALLOW_NONE_AUTHENTICATION=yes/);
  });

  test("the advice also works for an embedded server, and keeps the local names", () => {
    expect(refusalOf(modeWith(), FAR)).toContain("rootPassword");
    expect(refusalOf(modeWith(), NEAR, { host: "store.example" })).toMatch(/--host-whitelist.*127\.0\.0\.1/);
  });

  test("probes are served, but not metrics", () => {
    for (const path of ["/health", "/livez", "/readyz/linearizable_read", "/version"])
      expect(refusalOf(modeWith(), FAR, { path, host: "probe.example" })).toBeUndefined();
    for (const path of ["/metrics", "/health/../v1/kv/k"]) expect(refusalOf(modeWith(), FAR, { path })).toBeDefined();
  });

  test("users, consent and required certificates admit other machines, but TLS alone does not", () => {
    expect(refusalOf(modeWith({ hasUsers: () => true }), FAR, { host: "other.example" })).toBeUndefined();
    expect(refusalOf(modeWith({ hasConsent: true }), FAR, { host: "other.example" })).toBeUndefined();
    expect(refusalOf(modeWith({ requiresCertificate: true }), FAR, { isSecure: true })).toBeUndefined();
    expect(refusalOf(modeWith({ requiresCertificate: true }), FAR)).toBeDefined();
    expect(refusalOf(modeWith(), FAR, { isSecure: true })).toBeDefined();
  });

  test("consent does not expose a protected namespace", () => {
    const mode = modeWith({ hasConsent: true, hasProtectedNamespace: () => true });
    expect(refusalOf(mode, FAR)).toMatch(/a namespace has authentication.*ETCD_ROOT_PASSWORD/);
    expect(refusalOf(mode, NEAR)).toBeUndefined();
  });

  test("a member that has not caught up lets the client try again", () => {
    const mode = modeWith();
    mode.hasCaughtUp = false;
    expect(mode.refuse({ from: FAR, isSecure: false })?.reason).toBe("noLeader");
  });

  test("only local and configured host names are accepted", () => {
    const mode = modeWith({}, { "host-whitelist": "*,listed.example", "namespace-host-suffix": "ns.example" });
    for (const host of ["LOCALHOST.:1", "a.localhost", "[::1]:1", "quorate", "a.example:1", "listed.example", "shop.ns.example"])
      expect(refusalOf(mode, NEAR, { host }), host).toBeUndefined();
    for (const host of ["other.example", "localhost.other.example", "127.0.0.1.other.example", "xns.example"])
      expect(refusalOf(mode, NEAR, { host }), host).toContain("--host-whitelist");
  });
});

describe("peers", () => {
  const plain = { "listen-peer-urls": "http://0.0.0.0:2380", "initial-advertise-peer-urls": "http://a.example:2380" };
  const secure = { "listen-peer-urls": "https://0.0.0.0:2380", "initial-advertise-peer-urls": "https://a.example:2380" };

  test.each([plain, { ...secure, "peer-auto-tls": "true" }])("other machines need certificates or consent: %j", (flags) => {
    const settings = readSettings(flags, {});
    expect(() => checkPeerAccess(settings, {})).toThrow(/--peer-trusted-ca-file.*ALLOW_NONE_AUTHENTICATION=yes/);
    expect(["192.0.2.2", "?", "::ffff:127.0.0.1", "::1"].map((remote) => peerGuard(settings, {})(remote) === undefined)).toEqual([
      false,
      false,
      true,
      true,
    ]);
    checkPeerAccess(settings, CONSENT);
    expect(peerGuard(settings, CONSENT)("192.0.2.2")).toBeUndefined();
  });

  test("a member starts with required certificates, or if it advertises only loopback", () => {
    checkPeerAccess(readSettings({ ...secure, "peer-trusted-ca-file": "ca.pem" }, {}), {});
    checkPeerAccess(readSettings({ "listen-peer-urls": "http://0.0.0.0:2380" }, {}), {});
  });
});
