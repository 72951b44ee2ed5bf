/** The setting `--trusted-issuers`: platforms whose jobs and functions may sign in with their workload identity. */
import { readFile } from "node:fs/promises";
import * as z from "zod";
import { isKeyUrl } from "../../adapters/jwt/key-url.ts";
import type { PlatformIdentities } from "../../core/api/auth/platform-identities.ts";
import { checkEntries } from "../../core/tokens/scope.ts";
import { ConfigError } from "./config-error.ts";
import type { Logger } from "../observability/logger.ts";
import { throttleLog } from "../observability/log-throttle.ts";
import { decodeText } from "./saved-text.ts";

const filled = z.string().trim().min(1, "must not be empty");

const rule = z.strictObject({
  claims: z
    .record(
      z.string(),
      filled.refine((value) => value !== "*", "must not be * alone, which would match everybody"),
    )
    .refine((claims) => Object.keys(claims).length > 0, "must name at least one claim, or the rule would apply to everybody"),
  user: filled,
  allow: z.array(z.string()).min(1, "must not be empty").superRefine(refuseBadEntries).optional(),
});

export const trustedIssuers = z
  .array(
    z.strictObject({
      issuer: z.string().refine(isKeyUrl, "must be an https URL"),
      audience: filled,
      keys: filled.refine((location) => !/^https?:/i.test(location) || isKeyUrl(location), "must be a path or an https URL").optional(),
      rules: z.array(rule).min(1, "must not be empty"),
    }),
  )
  .min(1, "must not be empty")
  .refine((all) => new Set(all.map(({ issuer }) => issuer)).size === all.length, "must name each issuer once");

function refuseBadEntries(allow: readonly string[], context: z.RefinementCtx): void {
  try {
    checkEntries(allow);
  } catch (error) {
    context.addIssue((error as Error).message.replace(/^allow: /, ""));
  }
}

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
