/**
 * Declares an operation of the v1 API: its parameters, its replies, and its handler. Routing, validation and the OpenAPI document are all
 * derived from the declaration, so they cannot contradict each other.
 *
 *     export const counterAdd = operation({
 *       method: "POST",
 *       path: "/v1/counters/{name}",
 *       tag: "counters",
 *       summary: "Adds to a counter.",
 *       params: z.object({ name: nameParam }),
 *       body: z.strictObject({ add: z.int().default(1) }),
 *       replies: { 200: { description: "The sum.", schema: z.object({ value: z.int(), revision: z.int() }) } },
 *       handle: async ({ params, body, context, signal }) => {
 *         const { value, revision } = await addToCounter(context, params.name, body.add, { signal });
 *         return json(200, { value, revision }, revision);
 *       },
 *     });
 *
 * operations.ts lists all operations. A handler throws `QuorateError` for any failure, and problem.ts creates the reply. waiting.ts has
 * long polls and event streams, fields.ts the fields that several operations share. Every operation has a sample call in test/v1, and a
 * test checks each reply against its schema. `npm run docs:v1` updates the reference page.
 */
import type * as z from "zod";
import type { Bytes } from "../../../bytes/bytes.ts";
import type { RecipeContext } from "../../../recipes/client-port.ts";
import type { Member } from "../../../replica/member.ts";
import type { ApiReply, ApiRequest } from "../../http/exchange.ts";
import type { CommandSession } from "../../../store/sessions.ts";
import type { MemberStore } from "../../member-store.ts";
import type { Sliced } from "../../../recipes/slices.ts";
import { wantsEvents } from "./waiting.ts";
import { requireLeader } from "./require-leader.ts";
import type { V1Services } from "./services.ts";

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

type NoFields = z.ZodObject<Record<never, never>>;

export interface OperationSpec<P extends z.ZodObject, Q extends z.ZodObject, H extends z.ZodObject, B extends z.ZodType | typeof BYTES> {
  readonly method: Method;
  /** Path with parameters, as in OpenAPI: `/v1/locks/{name}/{lease}`. The last parameter can be written `{key*}` to match slashes too. */
  readonly path: string;
  readonly tag: string;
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
   * Does for a long body what its schema does. Its text may then be longer than a write, as far as that is due to base64 and escapes. Default:
   * it is checked at once, and its lists may be as long as long-lists.ts says.
   */
  readonly inSteps?: (json: unknown) => Sliced<BodyOf<B>>;
  readonly replies: Readonly<Record<number, ReplyDoc>>;
  readonly handle: (call: Call<z.output<P>, z.output<Q>, z.output<H>, BodyOf<B>>) => Promise<ApiReply> | ApiReply;
}

type BodyOf<B> = B extends z.ZodType ? z.output<B> : Bytes;

/** A request whose fields have been checked. */
export interface Call<P = unknown, Q = unknown, H = unknown, B = unknown> {
  readonly params: P;
  readonly query: Q;
  readonly headers: H;
  readonly body: B;
  readonly request: ApiRequest;
  /** The member, restricted to the rights of the caller. */
  readonly member: Member;
  /** The same member, as a store for recipes. */
  readonly store: MemberStore;
  /** From `Idempotency-Key`: a repeated write in the same session has no second effect. */
  readonly once: CommandSession | undefined;
  readonly context: RecipeContext;
  /** Fires if the client disconnects before the reply begins. In a long poll, also if the member has no leader. */
  readonly signal: AbortSignal;
  readonly services: V1Services;
}

/** An operation without its type parameters, for the router and the OpenAPI document. */
export type Operation = Omit<OperationSpec<z.ZodObject, z.ZodObject, z.ZodObject, z.ZodType | typeof BYTES>, "handle"> & {
  readonly handle: (call: Call) => Promise<ApiReply> | ApiReply;
};

export function operation<
  P extends z.ZodObject = NoFields,
  Q extends z.ZodObject = NoFields,
  H extends z.ZodObject = NoFields,
  B extends z.ZodType | typeof BYTES = z.ZodType<undefined>,
>(spec: OperationSpec<P, Q, H, B>): Operation {
  // The cast is safe: the fields are validated with the schemas that define the types.
  const query = spec.query?.strict();
  const hasEvents = Object.values(spec.replies).some(({ events }) => events !== undefined);
  const handlePoll: typeof spec.handle = (call) => {
    const { wait = 0 } = call.query as { readonly wait?: number };
    // A stream reports the missing leader as its last event.
    return wait > 0 && !(hasEvents && wantsEvents(call.request)) ? requireLeader(call, spec.handle) : spec.handle(call);
  };
  const handle = query !== undefined && "wait" in query.shape ? handlePoll : spec.handle;
  return { ...spec, handle, ...(query === undefined ? {} : { query }) } as unknown as Operation;
}
