/** Parses `s3://BUCKET/PREFIX`. */
import { ConfigError } from "../config/config-error.ts";

export interface BucketUrl {
  readonly bucket: string;
  /** The parts of the prefix between its slashes. */
  readonly path: readonly string[];
}

/**
 * @param what names the text in a message
 * @returns undefined for a local path
 * @throws ConfigError for an invalid URL, or one of another kind
 */
export function parseBucketUrl(text: string, what: string): BucketUrl | undefined {
  if (!/^(s3:|[a-z][a-z0-9+.-]+:\/\/)/i.test(text)) return undefined;
  if (/^[^/]*\/\/[^/]*@/.test(text))
    throw new ConfigError(`${what} contains credentials: put them into AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY`);
  const [, bucket, prefix = ""] = /^s3:\/\/([a-z0-9][\w.-]*)(\/.*)?$/i.exec(text) ?? [];
  const path = prefix.split("/").filter((part) => part !== "");
  if (bucket !== undefined && !path.some((part) => part === "." || part === "..")) return { bucket, path };
  const advice = /^https?:/i.test(text) ? ", with the address of the service in --backup-s3-endpoint" : "";
  throw new ConfigError(`${what} is ${JSON.stringify(text)}; expected a local path or s3://BUCKET/PREFIX${advice}`);
}
