/** Tells the token of a session from other tokens, for the console. */
export { isSessionToken } from "../../core/tokens/scoped-token.ts";
