/** Parses `--auth-token`: the kind of tokens that users get, and the keys to sign them. */
import { type KeyObject, createPrivateKey, createPublicKey } from "node:crypto";
import { readFileSync } from "node:fs";
import type { SignedTokens } from "../../core/access/signed-tokens.ts";
import { ConfigError } from "./config-error.ts";
import { parseDuration } from "../../core/recipes/durations.ts";
import { pemBlocks } from "../tls/pem.ts";

/** Default of etcd. */
const TTL_MS = 300_000;
/** Curve of the key for each signing method. Source: RFC 7518 section 3. */
const CURVES: Readonly<Record<string, string>> = { ES256: "prime256v1", ES384: "secp384r1", ES512: "secp521r1" };
/** Source: RFC 7518 section 3.3. */
const RSA_BITS_MIN = 2048;
const METHOD = /^(?:(?:RS|PS|ES|HS)(?:256|384|512)|EdDSA)$/;
const OPTIONS = new Set(["sign-method", "pub-key", "priv-key", "ttl"]);

/**
 * @param text in etcd's syntax: `simple`, or `jwt,sign-method=RS256,priv-key=FILE,pub-key=FILE,ttl=5m`
 * @returns undefined for simple tokens @throws ConfigError for an invalid value or an unusable key
 */
export async function signedTokensOf(text: string, wallMs: () => number): Promise<SignedTokens | undefined> {
  const signing = signingOf(text);
  if (signing === undefined) return undefined;
  const { JwtTokens } = await import("../../adapters/jwt/jwt-tokens.ts");
  return new JwtTokens({ ...signing, wallMs });
}

/** Parses the setting and reads its keys. See `signedTokensOf`. */
export function signingOf(text: string): (Keys & { readonly algorithm: string; readonly ttlMs: number }) | undefined {
  const [kind, ...parts] = text.split(",");
  if (text === "simple") return undefined;
  if (kind !== "jwt") throw refusal(`is ${JSON.stringify(text)}; expected simple, or jwt,sign-method=METHOD,priv-key=FILE`);
  const options = new Map<string, string>();
  for (const part of parts) {
    const [name, ...value] = part.split("=");
    if (!OPTIONS.has(name!) || value.length === 0)
      throw refusal(`has ${JSON.stringify(part)}; expected ${[...OPTIONS].join(", ")}, each followed by =`);
    options.set(name!, value.join("="));
  }
  const algorithm = options.get("sign-method");
  if (algorithm === undefined || !METHOD.test(algorithm)) {
    throw refusal(
      `has the sign-method ${JSON.stringify(algorithm ?? "")}; expected RS256, PS256, ES256 or HS256, the same with 384 or 512, or EdDSA`,
    );
  }
  const ttlMs = options.has("ttl") ? parseDuration(options.get("ttl")!) : TTL_MS;
  if (ttlMs === undefined || ttlMs < 1000)
    throw refusal(`has the ttl ${JSON.stringify(options.get("ttl"))}; expected at least one second, such as 5m`);
  const keys = algorithm.startsWith("HS") ? sharedSecret(options) : keyPair(options, algorithm);
  return { algorithm, ttlMs, ...keys };
}

const refusal = (why: string): ConfigError => new ConfigError(`--auth-token ${why}`);

interface Keys {
  readonly signingKey: KeyObject | Uint8Array | null;
  readonly verifyingKey: KeyObject | Uint8Array;
}

/** The secret is the unchanged content of the file. */
function sharedSecret(options: ReadonlyMap<string, string>): Keys {
  const path = options.get("priv-key");
  if (path === undefined) throw refusal("requires priv-key, a file with the secret that all members share");
  const secret = read("priv-key", path);
  if (secret.length === 0) throw refusal(`has the priv-key ${JSON.stringify(path)}, which is empty`);
  return { signingKey: secret, verifyingKey: secret };
}

function keyPair(options: ReadonlyMap<string, string>, algorithm: string): Keys {
  const [secretPath, publicPath] = [options.get("priv-key"), options.get("pub-key")];
  const signingKey = secretPath === undefined ? null : parse("priv-key", secretPath, createPrivateKey);
  const publicKey = publicPath === undefined ? null : parse("pub-key", publicPath, createPublicKey);
  const verifyingKey = publicKey ?? (signingKey === null ? null : createPublicKey(signingKey));
  if (verifyingKey === null) throw refusal("requires priv-key, or pub-key to only verify tokens that others issue");
  for (const [name, key] of [
    ["priv-key", signingKey],
    ["pub-key", publicKey],
  ] as const) {
    if (key !== null && !suits(key, algorithm))
      throw refusal(`has a ${name} that is unsuitable for ${algorithm}; expected ${wantedKey(algorithm)}`);
  }
  if (signingKey !== null && !createPublicKey(signingKey).equals(verifyingKey))
    throw refusal("has a priv-key and a pub-key that do not match");
  return { signingKey, verifyingKey };
}

function suits(key: KeyObject, algorithm: string): boolean {
  const { asymmetricKeyType: type, asymmetricKeyDetails: details } = key;
  if (algorithm === "EdDSA") return type === "ed25519";
  if (algorithm.startsWith("ES")) return type === "ec" && details?.namedCurve === CURVES[algorithm];
  return type === "rsa" && (details?.modulusLength ?? 0) >= RSA_BITS_MIN;
}

function wantedKey(algorithm: string): string {
  if (algorithm === "EdDSA") return "an Ed25519 key";
  return algorithm.startsWith("ES") ? `a key on the curve ${CURVES[algorithm]}` : `an RSA key with at least ${RSA_BITS_MIN} bits`;
}

function parse(name: string, path: string, create: (pem: Buffer | string) => KeyObject): KeyObject {
  const content = read(name, path);
  const blocks = pemBlocks(content, (why) => refusal(`has the ${name} ${JSON.stringify(path)}, which ${why}`));
  const pem = blocks.find(({ label }) => /(KEY|CERTIFICATE)$/.test(label))?.text ?? content;
  try {
    return create(pem);
  } catch (error) {
    throw refusal(`has the ${name} ${JSON.stringify(path)}, which is not a PEM key: ${(error as Error).message}`);
  }
}

function read(name: string, path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    throw refusal(`has the ${name} ${JSON.stringify(path)}, which cannot be read: ${(error as Error).message}`);
  }
}
