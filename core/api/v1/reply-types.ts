/**
 * The types of the API's JSON replies, for the command, the console and the diagnosis. They are inferred from the operations' schemas.
 * The published client must not import them, because its types would then need zod.
 */
import type { V1Operation } from "./operations.ts";

type RouteOf<Operation extends V1Operation> = Operation extends unknown ? `${Operation["method"]} ${Operation["path"]}` : never;
type ResponsesByRoute = { [Operation in V1Operation as RouteOf<Operation>]: NonNullable<Operation["types"]>["output"] };

type Success = { readonly status: 200 | 201; readonly outputFormat: "json"; readonly output: unknown };
type DeepReadonly<T> = T extends object ? { readonly [Field in keyof T]: DeepReadonly<T[Field]> } : T;

/** The body of a successful reply, as in `ReplyOf<"GET /v1/queues/{name}">`. */
export type ReplyOf<Route extends keyof ResponsesByRoute> = DeepReadonly<Extract<ResponsesByRoute[Route], Success>["output"]>;

/** An element of an array in a reply, also of an optional one. */
export type ItemOf<List extends readonly unknown[] | undefined> = NonNullable<List>[number];
