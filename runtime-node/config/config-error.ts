/** The error for invalid settings. It is alone here, so that client commands can report it without loading the settings of a member. */

/** An invalid setting. The message is meant for the user. */
export class ConfigError extends Error {
  override readonly name = "ConfigError";
}
