/**
 * Describes the messages of etcd's v3 API. There is one table for each message, from which the JSON codec and the protobuf codec for gRPC
 * are built. Decoded messages are plain objects, so that the same handlers serve both.
 *
 * Types of decoded fields, and their defaults, which encoders leave out:
 *       bytes                  a byte string, ""            bool                   false
 *       string                 text, ""                     enumeration            its number, 0; unknown numbers are kept, as in proto3
 *       int64, uint64, uint32, int32   a JS number, 0: for revisions, counts, seconds. Beyond 2^53 it is the nearest double, which is
 *                              enough to compare with anything that a store can contain
 *       int64Text, uint64Text  decimal text, "0": for IDs, exact
 *       one (a message)        an object, null              many (repeated)        an array, []
 *       oneOf                  as above, or null if another member of the group, or none, is set: zero differs from unset
 *
 * Example: `{ key: bytes("key", 1), limit: int64("limit", 3) }` describes `{ key: Bytes; limit: number }`.
 * Source: names and numbers of etcd's rpc.proto; proto3 JSON mapping, https://protobuf.dev/programming-guides/json/.
 */
import type { Bytes } from "../../../bytes/bytes.ts";

export type ScalarKind = "bytes" | "string" | "bool" | "int64" | "uint64" | "uint32" | "int32" | "int64Text" | "uint64Text";

/** Names of the numbers from 0 on, without gaps. */
export interface EnumTable {
  /** As in etcd's error messages. */
  readonly name: string;
  readonly values: readonly string[];
}

/**
 * Maximum nesting of messages (transactions within transactions), the default of protobuf's own decoders. Without a limit, a body of 2 MiB
 * could cause many thousands of recursive calls.
 */
export const MESSAGE_NESTING_MAX = 100;

export interface Field {
  /** Name of the property in the decoded object. */
  readonly property: string;
  /** Name on the wire, as in the proto file. */
  readonly name: string;
  /** The other name that JSON decoders must accept: in camelCase, without underscores. */
  readonly jsonName: string;
  readonly number: number;
  readonly kind: ScalarKind | "enum" | "message";
  readonly repeated: boolean;
  /** Name of the field's oneof, or null. */
  readonly oneOf: string | null;
  /** Whether etcd 3.4 lacks the field. */
  readonly isLater: boolean;
  readonly enumeration: EnumTable | null;
  /** A function, because messages can contain each other. */
  readonly message: (() => MessageTable<never>) | null;
}

export interface MessageTable<T> {
  /** Fully qualified name, such as `etcdserverpb.RangeRequest`. */
  readonly name: string;
  /** In the order in which etcd writes them. */
  readonly fields: readonly Field[];
  /** All properties with their defaults. Frozen: copy it to create a message. */
  readonly defaults: Readonly<T>;
}

/** A field without its property name. `takes` only exists for type checking: it ties the field to the type of the property. */
export interface FieldSpec<V> extends Omit<Field, "property"> {
  takes?(value: V): void;
}

type Options = { readonly oneOf?: string };

/**
 * Creates the table for a message.
 * @param specs one for each property of T, in the order in which etcd writes them; the compiler checks their names and types
 */
export function message<T extends object>(name: string, specs: { readonly [P in keyof T]-?: FieldSpec<T[P]> }): MessageTable<T> {
  const entries = Object.entries(specs) as [string, FieldSpec<unknown>][];
  const fields = entries.map(([property, spec]): Field => ({ ...spec, property }));
  const defaults = Object.fromEntries(fields.map((field) => [field.property, defaultOf(field)]));
  return { name, fields, defaults: Object.freeze(defaults) as Readonly<T> };
}

/** The value of a field that is missing on the wire. */
export function defaultOf(field: Field): unknown {
  if (field.repeated) return NOTHING;
  if (field.oneOf !== null) return null;
  return zeroOf(field);
}

/** Clears all fields of a oneof before one is set. If several are given, the last wins. */
export function clearGroup(table: MessageTable<unknown>, group: string, out: Record<string, unknown>): void {
  for (const field of table.fields) if (field.oneOf === group) out[field.property] = null;
}

/** The zero value of a field's type, even if it is repeated or in a oneof. */
export function zeroOf(field: Field): unknown {
  switch (field.kind) {
    case "bytes":
    case "string":
      return "";
    case "bool":
      return false;
    case "int64Text":
    case "uint64Text":
      return "0";
    case "int64":
    case "uint64":
    case "uint32":
    case "int32":
    case "enum":
      return 0;
    case "message":
      return null;
  }
}

const NOTHING: readonly never[] = Object.freeze([]);

export const bytes = scalar<Bytes>("bytes");
export const string = scalar<string>("string");
export const bool = scalar<boolean>("bool");
export const int64 = scalar<number>("int64");
export const uint64 = scalar<number>("uint64");
export const uint32 = scalar<number>("uint32");
export const int32 = scalar<number>("int32");
export const int64Text = scalar<string>("int64Text");
export const uint64Text = scalar<string>("uint64Text");

/** An open enumeration: the decoded value is the number, even if it is unknown. */
export function enumeration(table: EnumTable, name: string, number: number): FieldSpec<number> {
  return { ...plain(name, number), kind: "enum", enumeration: table };
}

/** @param table a function, because messages can contain each other */
export function one<T>(table: () => MessageTable<T>, name: string, number: number, options: Options = {}): FieldSpec<T | null> {
  const lazy = table as unknown as () => MessageTable<never>;
  return { ...plain(name, number), kind: "message", message: lazy, oneOf: options.oneOf ?? null };
}

export function many<T>(table: () => MessageTable<T>, name: string, number: number): FieldSpec<readonly T[]> {
  return { ...one(table, name, number), repeated: true } as FieldSpec<readonly T[]>;
}

/** Marks a scalar or enum field as repeated. */
export function repeated<V>(spec: FieldSpec<V>): FieldSpec<readonly V[]> {
  return { ...spec, repeated: true } as unknown as FieldSpec<readonly V[]>;
}

/** Puts a field into a oneof: a group of which at most one field is set. */
export function oneOf<V>(group: string, spec: FieldSpec<V>): FieldSpec<V | null> {
  return { ...spec, oneOf: group } as FieldSpec<V | null>;
}

/** Marks a field that etcd 3.4 lacks. Protobuf skips such fields, but strict readers of JSON refuse them: see gateway-release.ts. */
export function later<V>(spec: FieldSpec<V>): FieldSpec<V> {
  return { ...spec, isLater: true };
}

function scalar<V>(kind: ScalarKind) {
  return (name: string, number: number): FieldSpec<V> => ({ ...plain(name, number), kind });
}

function plain(name: string, number: number): Omit<Field, "property" | "kind"> {
  const jsonName = name.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase());
  return { name, jsonName, number, repeated: false, oneOf: null, isLater: false, enumeration: null, message: null };
}
