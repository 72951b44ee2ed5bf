/**
 * Declares an operation of the v1 API: its parameters, its replies, and its handler. Routes, validation, the types for `hc` and the
 * OpenAPI document are all derived from the declaration, so they cannot contradict each other.
 *
 *     export const counterAdd = operation("POST", "/v1/counters/{name}", () => ({
 *       group: GROUPS.counters,
 *       repeat: "reply",
 *       summary: "Adds to a counter.",
 *       params: z.object({ name: nameParam }),
 *       body: z.strictObject({ add: z.int().default(1) }),
 *       replies: { 200: { description: "The sum.", schema: z.object({ value: z.int(), revision: z.int() }) } },
 *       handle: async ({ params, body, context, signal }) => {
 *         const { value, revision } = await addToCounter(context, params.name, body.add, { signal });
 *         return json(200, { value, revision }, revision);
 *       },
 *     }));
 *
 * operations.ts lists all operations. A handler throws `QuorateError` for any failure, and problem.ts creates the reply. waiting.ts has
 * long polls and event streams, fields.ts the fields that several operations share. Every operation has a sample call in test/integration/v1, and a
 * test checks each reply against its schema. `npm run docs:generate` updates the reference page.
 */
import type * as z from "zod";
import type { Bytes } from "../../../bytes/bytes.ts";
import type { RecipeContext } from "../../../recipes/client-port.ts";
import type { ResolvedCaller } from "../../../access/caller.ts";
import type { ApiReply, ApiRequest } from "../../http/exchange.ts";
import type { MemberStore } from "../../../local-store/member-store.ts";
import type { Steps } from "../../../flow/steps.ts";
import type { OperationGroup } from "./operation-group.ts";
import type { ClientInput, ClientOutput, RouteTypes } from "./hono-schema.ts";
import type { V1Services } from "./services.ts";
import type { CommandSession } from "../../../store/command.ts";

export type Method = "GET" | "PUT" | "POST" | "PATCH" | "DELETE";

/** Describes the reply for one status. */
export interface ReplyDoc {
  readonly description: string;
  /** Schema of the JSON body. Without it, there is no body, or the body is bytes. */
  readonly schema?: z.ZodType;
  /** The body is bytes, with any content type. */
  readonly bytes?: boolean;
  /** With `Accept: text/event-stream`, the reply is a stream. Maps the names of its events to the schemas of their data. */
  readonly events?: Readonly<Record<string, z.ZodType>>;
  /** Headers of this reply and their descriptions, besides those that every reply has. */
  readonly headers?: Readonly<Record<string, string>>;
}

/** Marks a body that is passed on as bytes. */
export const BYTES = "bytes";

/**
 * How an operation handles a second delivery of a request with an `Idempotency-Key`:
 * - `none`: it runs again. For operations without a lasting effect, and for renewals, which must never succeed without renewing.
 * - `command`: the handler passes `Call.once` with its commands, and the state machine deduplicates them.
 * - `decision`: like `command` for a request ID, and like `note` for the caller's own key. See operations/counter-commands.ts.
 * - `note`: for operations whose effect would double. With the caller's own key, the handler reads the header and its recipe writes a
 *   dedup record (core/recipes/dedup.ts). With a request ID, the reply is recorded, and the handler never runs again.
 * - `reply`: the reply is recorded. The handler runs again only if the first delivery did not finish, for example because its member stopped.
 * - `acquire`: it runs again with the same lease (`?id`), which renews it, but only while the first acquisition lasts.
 */
export type RepeatPolicy = "none" | "command" | "decision" | "note" | "reply" | "acquire";

type NoFields = z.ZodObject<Record<never, never>>;

export interface OperationSpec<P extends z.ZodObject, Q extends z.ZodObject, H extends z.ZodObject, B extends z.ZodType | typeof BYTES> {
  readonly group: OperationGroup;
  /** Default: `none` for GET, otherwise `reply`. */
  readonly repeat?: RepeatPolicy;
  /**
   * Makes a `note` operation both write its note and record its reply, which rare operations can afford. The note gives the true outcome
   * if the member stops, and the record makes a rejection final. `always` extends this to the caller's own keys: use it if the recipe
   * derives a repeated reply from history, which may be compacted.
   */
  readonly recordsReply?: "forRequestIds" | "always";
  /**
   * Builds the reply for a repeated request from the note that its transaction has recorded (`recordOps`). With this, a request costs one
   * log entry instead of three: a claim, the write and the reply. The handler must then record with any write that may not happen twice.
   * A reply without such a write, such as a refusal, is recorded as a whole.
   */
  readonly replay?: (call: Call<z.output<P>, z.output<Q>, z.output<H>, BodyOf<B>>, recorded: RecordedWrite) => Promise<ApiReply> | ApiReply;
  /** For replies that can be too large for a record. Default: a reply is recorded as it is. */
  readonly replyCodec?: ReplyCodec;
  /** Whether a follower leaves a request to the leader: see at-leader.ts. It must not wait for other clients, or have a large reply. */
  readonly runsAtLeader?: (call: Call<z.output<P>, z.output<Q>, z.output<H>, BodyOf<B>>) => boolean;
  /** Whether it keeps a lease alive. A member that cannot apply writes leaves it to the leader, instead of refusing it. */
  readonly isRenewal?: boolean;
  /** One sentence. */
  readonly summary: string;
  readonly description?: string;
  /** Path parameters, as percent-decoded text. Fields of the schema `bytesParam` accept any bytes. */
  readonly params?: P;
  /** Query parameters. Unknown ones are refused. */
  readonly query?: Q;
  /** Headers, with lower-case names. */
  readonly headers?: H;
  /** Schema of the JSON body, or `BYTES`. Without it, the body must be empty. */
  readonly body?: B;
  /**
   * Validates a large body incrementally, with the same result as `body`. The JSON text may then exceed the request size limit by the
   * overhead of base64 and escapes. Default: the body is validated in one step, within the limits of long-lists.ts.
   */
  readonly inSteps?: (json: unknown) => Steps<BodyOf<B>>;
  /** Parses the most common bodies faster than `body`, with the same result. Returns undefined for all others. */
  readonly fastParse?: (json: unknown) => BodyOf<B> | undefined;
  readonly replies: Readonly<Record<number, ReplyDoc>>;
  readonly handle: (call: Call<z.output<P>, z.output<Q>, z.output<H>, BodyOf<B>>) => Promise<ApiReply> | ApiReply;
}

/** Converts between a reply and the smaller one that is recorded for repeated requests. */
export interface ReplyCodec {
  /** Returns what to record. */
  readonly encode: (reply: ApiReply) => ApiReply;
  /** Reverses `encode`, and returns any other reply unchanged. */
  readonly decode: (call: Call, recorded: ApiReply) => Promise<ApiReply>;
}

/** What is known about the transaction that has carried out a request. */
export interface RecordedWrite {
  readonly note: Bytes;
  readonly revision: number;
}

type BodyOf<B> = B extends z.ZodType ? z.output<B> : Bytes;

/** A request whose fields have been checked. */
export interface Call<P = unknown, Q = unknown, H = unknown, B = unknown> extends ResolvedCaller {
  readonly params: P;
  readonly query: Q;
  readonly headers: H;
  readonly body: B;
  readonly request: ApiRequest;
  /** `member`, as a store for recipes. */
  readonly store: MemberStore;
  /** From `Idempotency-Key`: a repeated write in the same session has no second effect. */
  readonly once: CommandSession | undefined;
  readonly context: RecipeContext;
  /**
   * Fires if the client disconnects before the reply begins. In a long poll, also if its token is revoked, or the member stops or has no
   * leader. It is created on first use, so a frequent call should read it only when it has to wait.
   */
  readonly signal: AbortSignal;
  readonly services: V1Services;
}

/** An operation without its type parameters, for the router and the OpenAPI document. */
export type Operation = Omit<
  OperationSpec<z.ZodObject, z.ZodObject, z.ZodObject, z.ZodType | typeof BYTES>,
  "handle" | "replay" | "runsAtLeader"
> & {
  readonly method: Method;
  readonly path: string;
  readonly runsAtLeader?: (call: never) => boolean;
  readonly repeat: RepeatPolicy;
  /** Whether one of its replies can be a stream of events. */
  readonly hasEvents: boolean;
  readonly replay: ((call: Call, recorded: RecordedWrite) => Promise<ApiReply> | ApiReply) | undefined;
  readonly handle: (call: Call) => Promise<ApiReply> | ApiReply;
};

/** An operation whose schemas are built on first use. Building all of them would use up much of the startup time that a Worker has. */
export interface LazyOperation extends Pick<Operation, "method" | "path"> {
  /** Returns the same object on every call. */
  readonly build: () => Operation;
}

/** An operation with the types of its request and responses. */
export type TypedOperation<M extends Method, Path extends string, Input, Output> = LazyOperation & RouteTypes<M, Path, Input, Output>;

/**
 * Declares an operation. Do not annotate the result or its list as `LazyOperation`: that would erase the types for `hc`.
 * @param path with parameters, as in OpenAPI: `/v1/locks/{name}/{lease}`. The last one can be written `{key*}` to match slashes too
 * @param spec called once, on first use
 */
export function operation<
  M extends Method,
  Path extends string,
  R extends Readonly<Record<number, ReplyDoc>>,
  P extends z.ZodObject = NoFields,
  Q extends z.ZodObject = NoFields,
  H extends z.ZodObject = NoFields,
  B extends z.ZodType | typeof BYTES = z.ZodUndefined,
>(
  method: M,
  path: Path,
  spec: () => OperationSpec<P, Q, H, B> & { readonly replies: R },
): TypedOperation<M, Path, ClientInput<P, Q, H, B>, ClientOutput<R>> {
  let built: Operation | undefined;
  return { method, path, build: () => (built ??= buildOperation<P, Q, H, B>(method, path, spec())) };
}

function buildOperation<P extends z.ZodObject, Q extends z.ZodObject, H extends z.ZodObject, B extends z.ZodType | typeof BYTES>(
  method: Method,
  path: string,
  spec: OperationSpec<P, Q, H, B>,
): Operation {
  const query = spec.query?.strict();
  const hasEvents = Object.values<ReplyDoc>(spec.replies).some(({ events }) => events !== undefined);
  const repeat = spec.repeat ?? (method === "GET" ? "none" : "reply");
  // The casts are safe: the fields are validated with the schemas that define the handler's types.
  const handlers = { handle: spec.handle as Operation["handle"], replay: spec.replay as Operation["replay"] };
  return { ...spec, method, path, repeat, hasEvents, ...handlers, ...(query === undefined ? {} : { query }) };
}
