/** The client and the signing secret of a set of jobs. Both are resolved on use, because builds import the jobs without any variables. */
import { encodeBase64 } from "../../core/bytes/base64.ts";
import { utf8Encode } from "../../core/bytes/utf8.ts";
import { errBadField, isReason } from "../../core/errors.ts";
import { FullClient } from "../full-client.ts";
import { WORKER_ADVICE, hasOwnStore } from "../env.ts";
import { platformHmac } from "../push/hmac.ts";
import { adviceForTests, testEnv } from "../test-env.ts";
import { logRejection } from "../../core/recipes/callbacks.ts";
import { log } from "../log.ts";

const SECRET_CHARS_MIN = 24;

/** How jobs reach the store, and report errors. */
export interface JobsConfig {
  /** The variables `QUORATE_URL`, `QUORATE_TOKEN` and `QUORATE_SIGNING_SECRET`, or the bindings of a Worker. Default: `process.env`. */
  env?: object | undefined;
  /** A client to use instead of one from `env`. */
  client?: FullClient | undefined;
  /** Random text of at least 24 characters, to use instead of `QUORATE_SIGNING_SECRET`. */
  secret?: string | undefined;
  /** Called when a handler throws, or its input is invalid. Default: prints to the console. */
  onError?: ((error: unknown, queue: string) => void) | undefined;
}

interface Globals {
  readonly process?: { readonly env?: object };
  readonly navigator?: { readonly userAgent?: string };
}

/** `quorate app create --service` writes no signing secret without this grant. @param set the name of a set of jobs */
export const adviceForServices = (set: string): string => `. A service of an app gets one only with the grant queues:${set}.*:manage`;

/**
 * Derives the secret of a queue from the signing secret of its app.
 * @param set the name of the set of jobs, for the error
 * @throws QuorateError `badField` if the signing secret is unusable
 */
export async function deriveSecret(given: unknown, queue: string, set = "jobs"): Promise<string> {
  const secret = typeof given === "string" ? given.trim() : "";
  if (secret.length < SECRET_CHARS_MIN) {
    const problem = secret === "" ? "is not set" : "is too short";
    const advice = secret === "" ? adviceForServices(set) + adviceForTests() : "";
    throw errBadField("secret", `QUORATE_SIGNING_SECRET ${problem}: it needs at least ${SECRET_CHARS_MIN} random characters${advice}`);
  }
  const sign = platformHmac(utf8Encode(secret));
  return `whsec_${encodeBase64(await sign(utf8Encode(queue)))}`;
}

export class JobsConnection {
  readonly #connect: (env: object | undefined) => FullClient;
  readonly #name: string;
  #config: JobsConfig;
  #bindings: object | undefined;
  #processClient: FullClient | undefined;
  #brief: { readonly env: object | undefined; readonly client: FullClient } | undefined;
  /** Deliveries come in runs for one queue, and deriving its secret costs as much as verifying one. */
  #derived: { readonly given: unknown; readonly queue: string; readonly secret: string } | undefined;

  constructor(connect: (env: object | undefined) => FullClient, name: string, config: JobsConfig) {
    this.#connect = connect;
    this.#name = name;
    this.#config = config;
  }

  configure(config: JobsConfig): void {
    this.#config = { ...this.#config, ...config };
  }

  /** Keeps a Worker's bindings, so that handlers can enqueue jobs. Next.js and Deno pass other objects in their place. */
  adoptBindings(env: unknown): void {
    if (typeof env === "object" && env !== null && ("QUORATE_URL" in env || hasOwnStore(env))) this.#bindings = env;
  }

  client(): FullClient {
    const { client, env = this.#bindings } = this.#config;
    if (client !== undefined) return client;
    if (testEnv()?.target) {
      // A handler that outlasts its test must not follow `fromEnv` to the store of the next one.
      const { store, host } = (this.#processClient ??= this.#connect(undefined));
      return new FullClient(store, host);
    }
    // In a Worker, a request must not use the connections of another one.
    if (env !== undefined || (globalThis as Globals).navigator?.userAgent === "Cloudflare-Workers") return this.#briefClient(env);
    return (this.#processClient ??= this.#connect(undefined));
  }

  /** Returns a client that only the calls of this moment share, so that they can be batched. */
  #briefClient(env: object | undefined): FullClient {
    if (this.#brief === undefined || this.#brief.env !== env) {
      this.#brief = { env, client: this.#connectOrAdvise(env) };
      queueMicrotask(() => (this.#brief = undefined));
    }
    return this.#brief.client;
  }

  /** Without `env`, a Worker's own store is unknown until the isolate has served the route of the jobs. */
  #connectOrAdvise(env: object | undefined): FullClient {
    try {
      return this.#connect(env);
    } catch (error) {
      if (env !== undefined || !isReason(error, "badField") || error.details["field"] !== "QUORATE_URL") throw error;
      throw errBadField(
        "QUORATE_URL",
        `${error.message.replace(WORKER_ADVICE, "")}. In a Worker with its own store, call jobs.configure({ env }) first`,
      );
    }
  }

  /**
   * Derives the secret of one queue. The header that names the queue is unsigned, so this is what ties a request to its job.
   * @throws QuorateError `badField` without a usable signing secret
   */
  async targetSecret(queue: string): Promise<string> {
    const env: { QUORATE_SIGNING_SECRET?: unknown } = this.#config.env ?? this.#bindings ?? (globalThis as Globals).process?.env ?? {};
    const given = this.#config.secret ?? testEnv()?.target?.signingSecret ?? env.QUORATE_SIGNING_SECRET;
    const last = this.#derived;
    if (last?.queue === queue && last.given === given) return last.secret;
    const secret = await deriveSecret(given, queue, this.#name);
    this.#derived = { given, queue, secret };
    return secret;
  }

  /** Resolves when `onError` has ended, because a function may be frozen after its response. Never rejects. */
  async report(error: unknown, queue: string): Promise<void> {
    const { onError } = this.#config;
    // oxlint-disable-next-line no-console -- the response has only the message, and the stack belongs in the application's log
    if (!onError) return console.error(`quorate: ${queue} failed:`, error);
    const reported = new Promise((resolve) => resolve(onError(error, queue)));
    logRejection({ log }, "onError", reported);
    await reported.catch(() => {});
  }
}
