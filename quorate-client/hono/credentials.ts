/** Distinguishes the users of an application without knowing how it authenticates them. */

/** Names of headers that may identify a user, such as `Cookie`, `X-Api-Key` and those that authenticating proxies add. */
const IDENTIFYING = /auth|cookie|token|key|secret|session|jwt|oidc|cert|user|email|principal|identity|account|tenant|customer|client-id/;
/** These match by name, but identify no user and may differ between two attempts of a request. */
const NOT_IDENTIFYING = /idempotency|user-agent|[cx]srf|^sec-|^x-vercel-/;

/** Returns the headers other than `Authorization` that may identify the user, as `name: value`, sorted by name. */
export function credentialsIn(headers: Headers): string[] {
  return [...headers]
    .filter(([name]) => name !== "authorization" && IDENTIFYING.test(name) && !NOT_IDENTIFYING.test(name))
    .map(([name, value]) => `${name}: ${value}`)
    .toSorted();
}
