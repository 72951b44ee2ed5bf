/** Validates the setting that lists trusted issuers, on every runtime. */
import * as z from "zod";
import { checkEntries } from "../../core/tokens/scope.ts";
import { isKeyUrl } from "./key-url.ts";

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
