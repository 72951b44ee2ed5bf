/** Derives Hono's route paths, and the schema that types its client `hc`, from the declarations of the v1 operations. */
import type { ClientErrorStatusCode, ServerErrorStatusCode } from "hono/utils/http-status";
import type * as z from "zod";
import type { Bytes } from "../../../bytes/bytes.ts";
import type { problemSchema } from "../../http/problem.ts";

/** Converts a declared path to Hono's syntax: `{name}` becomes `:name`, and `{key*}` becomes `:key{.*}`. */
export const honoPath = (path: string): string => path.replace(/\{(\w+)\}/g, ":$1").replace(/\{(\w+)\*\}/, ":$1{.*}");

type HonoPath<Path> = Path extends `${infer Before}{${infer Name}}${infer After}`
  ? `${Before}:${Name extends `${infer Rest}*` ? `${Rest}{.*}` : Name}${HonoPath<After>}`
  : Path;

/** What a client passes for a field of the URL or a header. Coerced numbers have the input type `unknown`. */
type FieldInput<In, Out> = unknown extends In ? string | number : In extends Bytes ? string : In | Extract<Out, boolean>;

type FieldsInput<In, Out> = { [Name in keyof In]: FieldInput<In[Name], Out[Name & keyof Out]> } & {};

/** One member of the argument of an `hc` call. It is optional if all its fields are. */
type Fields<Name extends string, S extends z.ZodObject> = keyof S["shape"] extends never
  ? unknown
  : {} extends z.input<S>
    ? { [_ in Name]?: FieldsInput<z.input<S>, z.output<S>> }
    : { [_ in Name]: FieldsInput<z.input<S>, z.output<S>> };

type JsonBody<B> = B extends z.ZodUndefined | string
  ? unknown
  : undefined extends z.input<B>
    ? { json?: z.input<B> }
    : { json: z.input<B> };

/** Expands an intersection, so that declaration files and editors show plain objects instead of zod's types. */
type Expand<T> = T extends unknown ? { [Name in keyof T]: T[Name] } : never;

/** The argument of an `hc` call, from the schemas of the path, query, headers and body. */
export type ClientInput<P extends z.ZodObject, Q extends z.ZodObject, H extends z.ZodObject, B> = Expand<
  Fields<"param", P> & Fields<"query", Q> & Fields<"header", H> & JsonBody<B>
>;

/** The union of the declared responses, in Hono's form. `json()` is `unknown` until the caller has ruled out those with bytes or no body. */
export type ClientOutput<Replies, Status extends keyof Replies = keyof Replies> = Status extends unknown
  ? Replies[Status] extends { schema: infer S }
    ? { status: Status; output: z.output<S>; outputFormat: "json" }
    : Replies[Status] extends { events: object }
      ? { status: Status; output: string; outputFormat: "text" }
      : { status: Status; output: null; outputFormat: "body" }
  : never;

/** What an operation contributes to the type of the app. */
export interface RouteTypes<Method extends string = string, Path extends string = string, Input = unknown, Output = { status: unknown }> {
  readonly method: Method;
  readonly path: Path;
  /** Exists only at compile time. */
  readonly types?: { readonly input: Input; readonly output: Output };
}

/** Adds what all operations share: the header `Idempotency-Key` or the parameter `serializable`, and error responses. */
type Endpoint<Route extends RouteTypes, Types extends Route["types"] & {} = Route["types"] & {}> = {
  input: Types["input"] &
    (Route["method"] extends "GET" ? { query?: { serializable?: boolean | string } } : { header?: { "idempotency-key"?: string } });
} & (
  | Types["output"]
  | {
      status: Exclude<ClientErrorStatusCode | ServerErrorStatusCode, Types["output"]["status"]>;
      output: z.output<typeof problemSchema>;
      outputFormat: "json";
    }
);

type Methods<Routes extends RouteTypes> = { [Route in Routes as `$${Lowercase<Route["method"]>}`]: Endpoint<Route> };

/** The `Schema` parameter of `Hono` for a union of operations. `AtPath` is the union of those that share a path. */
export type HonoSchema<Routes extends RouteTypes> = { [AtPath in Routes as HonoPath<AtPath["path"]>]: Methods<AtPath> };
