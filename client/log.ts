/** Where the clients of a process report what no call can throw: outages, failures of background work, and likely mistakes. */

/** Receives the messages of the client. `console`, and the loggers of pino and winston, have these methods. */
export interface Logger {
  /** A problem has begun. */
  warn(message: string): unknown;
  /** It has ended. */
  info(message: string): unknown;
}

/** A registered symbol, because a process can have the clients of both packages. */
const LOGGER = /* @__PURE__ */ Symbol.for("quorate.logger");
const globals = globalThis as { [LOGGER]?: Logger | undefined };

/**
 * Sends the messages of all clients in this process to a logger.
 * @param logger undefined restores the default, which prints all with `console.warn`
 */
export function setLogger(logger: Logger | undefined): void {
  const isValid = logger === undefined || (typeof logger?.warn === "function" && typeof logger.info === "function");
  if (!isValid) throw new TypeError("setLogger needs an object with the methods warn and info");
  globals[LOGGER] = logger;
}

/** Never throws, because a broken logger must not fail a call. */
export function log(level: keyof Logger, message: string): void {
  const line = `quorate: ${message}`;
  // oxlint-disable-next-line no-console -- `console.info` would write to the standard output, which may carry the program's data
  const print = (): void => console.warn(line);
  const logger = globals[LOGGER];
  if (logger === undefined) print();
  else new Promise((resolve) => resolve(logger[level](line))).catch(print);
}
