/**
 * The credentials for S3, from the variables that Amazon's SDKs read: an access key, or else a web identity, such as the token of a
 * Kubernetes service account (IRSA), which the Security Token Service (STS) exchanges for a temporary key.
 */
import { readFile } from "node:fs/promises";
import { QuorateError } from "../../core/errors.ts";
import { ConfigError } from "../config/config-error.ts";
import { decodeText } from "../config/saved-text.ts";
import { causeOf, describeRefusal, elementsIn, readLimitedText } from "./aws-responses.ts";

/** A temporary key is replaced this long before it expires, which allows for clock skew and slow requests. */
const REFRESH_MS = 5 * 60_000;
const TIMEOUT_MS = 30_000;

export interface AccessKey {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

export interface Credentials {
  /** What to check if the service denies access. */
  readonly advice: string;
  /** Returns the key for the next request. */
  key(signal: AbortSignal | undefined): Promise<AccessKey>;
  /** Discards a temporary key, which may have been revoked. */
  invalidate?(): void;
}

interface CredentialsOptions {
  readonly bucket: string;
  /** Reads an environment variable. */
  readonly variable: (name: string) => string | undefined;
  /** The address of STS, unless `AWS_ENDPOINT_URL_STS` is set. */
  readonly stsUrl: string;
}

/**
 * Selects the credentials, without any I/O.
 * @throws ConfigError if they are missing or incomplete
 */
export function findCredentials({ bucket, variable, stsUrl }: CredentialsOptions): Credentials {
  const required = (name: string): string => {
    const value = variable(name);
    if (value !== undefined) return value;
    const choices = "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or in AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN";
    throw new ConfigError(`s3://${bucket} needs credentials in ${choices}, but ${name} is not set`);
  };
  const hasAny = (...names: string[]): boolean => names.some((name) => variable(name) !== undefined);
  if (hasAny("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY") || !hasAny("AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_ARN")) {
    const sessionToken = variable("AWS_SESSION_TOKEN");
    const key = {
      accessKeyId: required("AWS_ACCESS_KEY_ID"),
      secretAccessKey: required("AWS_SECRET_ACCESS_KEY"),
      ...(sessionToken === undefined ? {} : { sessionToken }),
    };
    return { advice: "AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and their permissions", key: () => Promise.resolve(key) };
  }
  const url = variable("AWS_ENDPOINT_URL_STS") ?? stsUrl;
  if (!/^https?:\/\/[^?#@]+$/.test(url) || !URL.canParse(url))
    throw new ConfigError("AWS_ENDPOINT_URL_STS is invalid; expected http://HOST:PORT or https://HOST");
  return webIdentityCredentials({
    url,
    tokenFile: required("AWS_WEB_IDENTITY_TOKEN_FILE"),
    role: required("AWS_ROLE_ARN"),
    session: variable("AWS_ROLE_SESSION_NAME") ?? "quorate-backups",
  });
}

interface WebIdentity {
  readonly url: string;
  readonly tokenFile: string;
  readonly role: string;
  readonly session: string;
}

interface TemporaryKey {
  readonly key: AccessKey;
  readonly expiresMs: number;
}

function webIdentityCredentials(identity: WebIdentity): Credentials {
  let cached: TemporaryKey | undefined;
  return {
    advice: `the permissions of the role ${identity.role}`,
    invalidate: () => void (cached = undefined),
    async key(signal) {
      if (cached === undefined || cached.expiresMs - Date.now() < REFRESH_MS) cached = await assumeRole(identity, signal);
      return cached.key;
    },
  };
}

async function assumeRole({ url, tokenFile, role, session }: WebIdentity, signal: AbortSignal | undefined): Promise<TemporaryKey> {
  const failure = (why: string): QuorateError =>
    new QuorateError("unavailable", "unavailable", `cannot assume the role ${role} at ${url}: ${why}`);
  const fail = (error: unknown): never => {
    throw failure(causeOf(error));
  };
  // Read each time, because Kubernetes rotates the token.
  const token = decodeText(await readFile(tokenFile).catch(fail), (why) => failure(`${tokenFile} ${why}`)).trim();
  if (token === "") throw failure(`${tokenFile} is empty`);
  const timeout = AbortSignal.timeout(TIMEOUT_MS);
  const response = await fetch(url, {
    method: "POST",
    // Without the charset that fetch would add, as Amazon's SDK sends it.
    headers: { "content-type": "application/x-www-form-urlencoded" },
    body: new URLSearchParams({
      Action: "AssumeRoleWithWebIdentity",
      Version: "2011-06-15",
      RoleArn: role,
      RoleSessionName: session,
      WebIdentityToken: token,
    }),
    redirect: "manual", // the token goes only to the configured address
    signal: signal === undefined ? timeout : AbortSignal.any([signal, timeout]),
  }).catch(fail);
  const text = response.body === null ? "" : await readLimitedText(response.body).catch(fail);
  if (!response.ok) throw failure(describeRefusal(response.status, text.replaceAll(token, "[token]")));
  const field = (name: string): string => {
    const value = elementsIn(text, name)[0]?.trim();
    if (value) return value;
    throw failure(`the response has no ${name}: set AWS_ENDPOINT_URL_STS to the address of a token service`);
  };
  const key = { accessKeyId: field("AccessKeyId"), secretAccessKey: field("SecretAccessKey"), sessionToken: field("SessionToken") };
  const expiresMs = Date.parse(field("Expiration"));
  if (Number.isNaN(expiresMs)) throw failure("the response has an invalid Expiration");
  return { key, expiresMs };
}
