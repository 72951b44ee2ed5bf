/** A separate module, so that client commands can report this error without loading the server's settings schema. */

/** An invalid setting. The message is meant for the user. */
export class ConfigError extends Error {
  override readonly name = "ConfigError";
}
