/** Tells the token of a session from other tokens, for the console. */
export { isSessionToken } from "../../core/tokens/session-mark.ts";
