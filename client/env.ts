/** Creates a client from environment variables, on hosts that have them: Node, Deno, Bun, and Workers through their bindings. */
import { errBadField } from "../core/errors.ts";
import { type Client, type ConnectOptions, connect } from "./connect.ts";

/** The variables that are read. */
interface Variables {
  QUORATE_URL?: unknown;
  QUORATE_TOKEN?: unknown;
}

/** The part of `process` that is used. */
interface EnvHost {
  readonly process?: { readonly env?: Variables };
}

/**
 * Connects to `QUORATE_URL`, with `QUORATE_TOKEN` if it is set. Several addresses are separated by commas.
 * @param env default: the environment of the process; in a Worker, pass its bindings
 * @param options can also be the context of an edge function, which has `waitUntil`
 * @throws QuorateError `badField` if there is no address
 */
export function fromEnv(env?: Variables, options: ConnectOptions = {}): Client {
  const { QUORATE_URL: url, QUORATE_TOKEN: token } = env ?? (globalThis as EnvHost).process?.env ?? {};
  if (typeof url !== "string" || url === "") throw errBadField("QUORATE_URL", "QUORATE_URL must be the address of the store");
  const endpoints = url.split(",").map((one) => one.trim());
  return connect({
    endpoints,
    ...(typeof token === "string" && token !== "" ? { token } : {}),
    ...options,
    // The method needs its context as `this`, and spreading does not copy it.
    waitUntil: options.waitUntil && ((work) => options.waitUntil!(work)),
  });
}
