/** Variables of the client commands. `serve` does not report them as misspelled settings. */
export const CLIENT_VARIABLES = [
  "QUORATE_ENDPOINTS",
  "QUORATE_URL",
  "QUORATE_USER",
  "QUORATE_PASSWORD",
  "QUORATE_TOKEN",
  "QUORATE_TOKEN_FILE",
  "QUORATE_CACERT",
  "QUORATE_CERT",
  "QUORATE_KEY",
  "QUORATE_COMMAND_TIMEOUT",
  "QUORATE_WRITE_OUT",
  "QUORATE_CONTEXT",
] as const;

export type ClientVariable = (typeof CLIENT_VARIABLES)[number];
