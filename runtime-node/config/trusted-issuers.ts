/** The setting `--trusted-issuers`: platforms whose jobs and functions may sign in with their workload identity. */
import { readFile } from "node:fs/promises";
import type * as z from "zod";
import { trustedIssuers } from "../../adapters/jwt/issuer-schema.ts";
import type { PlatformIdentities } from "../../core/access/platform-identities.ts";
import { ConfigError } from "./config-error.ts";
import type { Logger } from "../observability/logger.ts";
import { throttleLog } from "../observability/log-throttle.ts";
import { decodeText } from "./saved-text.ts";

export { trustedIssuers };

/** Creates the identity verifier. @returns undefined if no issuer is trusted, in which case its library is not loaded */
export async function identitiesOf(
  issuers: z.output<typeof trustedIssuers> | undefined,
  { logger, wallMs, monotonicMs }: { readonly logger: Logger; readonly wallMs: () => number; readonly monotonicMs: () => number },
): Promise<PlatformIdentities | undefined> {
  if (issuers === undefined) return undefined;
  const { PlatformTokens } = await import("../../adapters/jwt/platform-tokens.ts");
  const refused = throttleLog((reason, tokens) => logger.warn({ tokens, reason }, "refused tokens of a trusted issuer"), monotonicMs);
  const away = throttleLog(
    (reason, attempts) => logger.warn({ attempts, reason }, "cannot load the keys of a trusted issuer"),
    monotonicMs,
  );
  return new PlatformTokens({
    issuers,
    wallMs,
    monotonicMs,
    readText: async (path) => decodeText(await readFile(path), (why) => new ConfigError(`${path} ${why}`)),
    onRefused: (issuer, reason) => refused(`${issuer}: ${reason}`),
    onKeysUnavailable: (issuer, error) => away(`${issuer}: ${reasonOf(error)}`),
  });
}

/** `fetch` has the reason in the cause of its error. */
function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.cause instanceof Error ? `${error.message}: ${error.cause.message}` : error.message;
}
