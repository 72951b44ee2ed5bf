/** Validates the setting that lists trusted issuers, on every runtime. */
import * as z from "zod";
import { checkEntries } from "../../core/tokens/scope.ts";
import { isKeyUrl } from "./key-url.ts";
import { type WantedClaims, isObject, isScalar } from "./wanted-claims.ts";

const filled = z.string().trim().min(1, "must not be empty");

/** Deeper than the claims of any platform. */
const DEPTH_MAX = 8;

const rule = z.strictObject({
  claims: z.custom<WantedClaims>().superRefine((claims, context) => checkClaims(claims, [], context)),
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

/** Not a recursive schema, whose errors would not say which value is wrong. */
function checkClaims(claims: unknown, path: readonly (string | number)[], context: z.RefinementCtx): void {
  const refuse = (message: string, ...at: (string | number)[]): void =>
    context.addIssue({ code: "custom", message, path: [...path, ...at] });
  if (!isObject(claims)) return refuse("must be an object of claims and their values");
  if (path.length >= DEPTH_MAX) return refuse(`must not be nested more than ${DEPTH_MAX} levels deep`);
  if (Object.keys(claims).length === 0) return refuse("must name at least one claim, or the rule would apply to everybody");
  const checkValue = (value: unknown, expected: string, ...at: (string | number)[]): void => {
    if (!isScalar(value)) refuse(`must be ${expected}`, ...at);
    else if (String(value).trim() === "") refuse("must not be empty", ...at);
    else if (String(value).trim() === "*") refuse("must not be * alone, which would match everybody", ...at);
  };
  for (const [name, wanted] of Object.entries(claims)) {
    if (isObject(wanted)) checkClaims(wanted, [...path, name], context);
    else if (!Array.isArray(wanted)) checkValue(wanted, "a value, a list of values, or an object of nested claims", name);
    else if (wanted.length === 0) refuse("must not be empty", name);
    else wanted.forEach((one, at) => checkValue(one, "a text, a number, true or false", name, at));
  }
}
