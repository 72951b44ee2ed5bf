/** The claims that a rule of a trusted issuer requires, and how a token's claims are compared with them. */

/** A `*` at the end of a text matches all values that begin that way. */
export type WantedValue = string | number | boolean;

/**
 * Claims by name, all of which must match. A list matches if any of its values does. An object describes nested claims; names are never
 * split at dots, which occur in names such as `kubernetes.io`. Where a token has a list, one of its elements must match.
 */
export interface WantedClaims {
  readonly [name: string]: WantedValue | readonly WantedValue[] | WantedClaims;
}

export const isScalar = (value: unknown): value is WantedValue => ["string", "number", "boolean"].includes(typeof value);

export const isObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === "object" && value !== null && !Array.isArray(value);

/** Whether a claim, or the whole payload of a token, is as wanted. */
export function matches(claim: unknown, wanted: WantedClaims[string]): boolean {
  if (Array.isArray(claim)) return claim.some((one) => matches(one, wanted));
  if (isScalar(wanted)) {
    const pattern = String(wanted).trim();
    return isScalar(claim) && (pattern.endsWith("*") ? String(claim).startsWith(pattern.slice(0, -1)) : String(claim) === pattern);
  }
  if (Array.isArray(wanted)) return wanted.some((one: WantedValue) => matches(claim, one));
  return (
    isObject(claim) &&
    Object.entries(wanted as WantedClaims).every(([name, one]) => Object.hasOwn(claim, name) && matches(claim[name], one))
  );
}
