/**
 * Prints answers in the chosen output format: `simple` for people and pipes, `json`, `table`, and `fields`
 * with one field per line. Commands define `simple` and `json`; the other formats are derived from `json` unless a command defines them.
 *
 * Output is written as byte strings, so keys and values are printed unchanged, except on a terminal: see visible-text.ts.
 */
import { type Bytes, toUint8Array } from "../../../core/bytes/bytes.ts";
import { utf8Encode } from "../../../core/bytes/utf8.ts";
import { visible } from "../../visible-text.ts";
import type { ClientSettings, Format } from "../../connection/client-settings.ts";
import { ETCDCTL_COMMANDS, goJson } from "./go-json.ts";
import { tableOf } from "./table.ts";

/** One line of the format `fields`: a name and the printed value. */
export type FieldLine = readonly [name: string, value: string];

export interface Table {
  readonly heads: readonly string[];
  readonly rows: readonly (readonly string[])[];
}

/** A result in the output formats that the command defines. */
export interface Shown {
  readonly simple: () => Bytes | string;
  /** For a command of etcdctl, the message as in the JSON gateway. */
  readonly json: () => unknown;
  readonly fields?: () => readonly FieldLine[];
  readonly table?: () => Table;
  /** Whether the store had nothing for the request, which may mean that the user meant another store. */
  readonly isEmpty?: boolean;
}

interface PrinterOptions {
  /** Called with each result that is empty. */
  readonly onEmpty?: () => void;
  /** The first word of the command. */
  readonly command?: string;
}

export class Printer {
  readonly format: Format;
  readonly hex: boolean;
  readonly #onEmpty: (() => void) | undefined;
  readonly #toJson: (value: unknown) => string;

  constructor({ writeOut, hex }: Pick<ClientSettings, "writeOut" | "hex">, { onEmpty, command = "" }: PrinterOptions = {}) {
    this.#onEmpty = onEmpty;
    this.#toJson = ETCDCTL_COMMANDS.has(command) ? goJson : (value) => JSON.stringify(value ?? null);
    this.format = writeOut;
    this.hex = hex;
  }

  show({ simple, json, fields = () => fieldsOf(json()), table = () => tableFrom(fields()), isEmpty }: Shown): void {
    if (isEmpty === true) this.#onEmpty?.();
    switch (this.format) {
      case "simple":
        return this.write(simple());
      case "json":
        return this.write(utf8Encode(`${this.#toJson(json())}\n`));
      case "fields":
        return this.write(utf8Encode(fields().map(fieldLine).join("")));
      case "table":
        return this.write(utf8Encode(`${tableOf(table())}\n`));
    }
  }

  /** Writes a byte string. Text must be ASCII. */
  write(bytes: Bytes | string): void {
    if (bytes === "") return;
    const { stdout } = process;
    stdout.write(stdout.isTTY ? visible(Buffer.from(bytes, "latin1").toString()) : toUint8Array(bytes as Bytes));
  }

  /** A key or value as printed in the format `simple`. */
  bytes(base64: string | undefined): Bytes {
    const bytes = bytesOf(base64);
    return this.hex ? (bytes.replace(/[^]/g, (one) => `\\x${one.charCodeAt(0).toString(16).padStart(2, "0")}`) as Bytes) : bytes;
  }
}

/** Flattens JSON to one value per line, with an empty line after each object of an array. */
function fieldsOf(value: unknown, name = ""): FieldLine[] {
  if (Array.isArray(value)) return value.flatMap((one) => [...fieldsOf(one, name), ...(isObject(one) ? [["", ""] as const] : [])]);
  if (isObject(value)) return Object.entries(value).flatMap(([key, one]) => fieldsOf(one, key));
  return value === undefined ? [] : [[name, JSON.stringify(value)]];
}

const isObject = (value: unknown): value is object => typeof value === "object" && value !== null;

const tableFrom = (fields: readonly FieldLine[]): Table => ({ heads: ["FIELD", "VALUE"], rows: fields.filter(([name]) => name !== "") });

function fieldLine([name, value]: FieldLine): string {
  return name === "" ? `${value}\n` : `"${name}" : ${value}\n`;
}

/** Decodes base64 of the gateway. Undefined, an omitted field, is empty. */
export function bytesOf(base64: string | undefined): Bytes {
  return Buffer.from(base64 ?? "", "base64").toString("latin1") as Bytes;
}

/** Encodes text of the command line. */
export function base64Of(text: string): string {
  return Buffer.from(text, "utf8").toString("base64");
}
