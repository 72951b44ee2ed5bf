/** Logs to standard error: one JSON object per line, or plain text on a terminal. */
import { pino } from "pino";
import { inOneLine } from "../visible-text.ts";

/** Logs a message, with or without further data. */
interface Log {
  (details: object, message?: string): void;
  (message: string): void;
}

/** The logger of a member. Compatible with pino, but declared here so that users need neither pino's types nor Node's. */
export interface Logger {
  level: string;
  isLevelEnabled(level: string): boolean;
  readonly debug: Log;
  readonly info: Log;
  readonly warn: Log;
  readonly error: Log;
  readonly fatal: Log;
}

/** Levels of etcd's `--log-level`, and their names in pino. */
export const LOG_LEVELS = { debug: "debug", info: "info", warn: "warn", error: "error", panic: "fatal", fatal: "fatal" } as const;
export type LogLevel = keyof typeof LOG_LEVELS;

/** Lines that could not be written are kept up to this size. Later ones are dropped. */
const UNWRITTEN_BYTES_MAX = 1 << 20;

/** Creates the logger of the process. @param pretty plain text instead of JSON @param outputs default: standard error */
export function createLogger(level: LogLevel, pretty: boolean, outputs?: { write(line: string): void }): Logger {
  const options = {
    level: LOG_LEVELS[level],
    base: null,
    timestamp: () => `,"time":"${new Date().toISOString()}"`,
    formatters: { level: (label: string) => ({ level: label }) },
    messageKey: "message",
    errorKey: "error",
  };
  if (outputs !== undefined) return pino(options, pretty ? { write: (line: string) => outputs.write(plainLine(line)) } : outputs);
  // Standard error may be a file on a full disk. That must not end the process; the lines are written once there is space.
  const onError = (): void => {};
  if (pretty) {
    process.stderr.on("error", onError);
    return pino(options, { write: (line: string) => void process.stderr.write(plainLine(line)) });
  }
  // Synchronous, so that the last lines before an exit are not lost.
  const destination = pino.destination({ fd: 2, sync: true, maxLength: UNWRITTEN_BYTES_MAX });
  destination.on("error", onError);
  return pino(options, destination);
}

/** Changes the log level while a member runs. The change is logged if either the old or the new level includes it. */
export function changeLogLevel(logger: Logger, level: LogLevel): void {
  const logChange = (): void => logger.info({ "log-level": level }, "the log level was changed");
  const isShown = logger.isLevelEnabled("info");
  if (isShown) logChange();
  logger.level = LOG_LEVELS[level];
  if (!isShown) logChange();
}

/** Formats a JSON log line as `12:34:56 warn  the message  key=value`. */
export function plainLine(json: string): string {
  const { level, time, message, ...rest } = JSON.parse(json) as Record<string, unknown>;
  const details = Object.entries(rest).map(([name, value]) => `${name}=${typeof value === "string" ? value : JSON.stringify(value)}`);
  const summary = inOneLine([String(message), ...(details.length > 0 ? ["", ...details] : [])].join(" "));
  return `${String(time).slice(11, 19)} ${String(level).padEnd(5)} ${summary}\n`;
}

/** Adapts a logger to a plain callback. */
export function logCallback(logger: Logger) {
  return (level: "info" | "warn" | "error", message: string, details: Record<string, unknown> = {}) => logger[level](details, message);
}
