/** Liquid templates. They can only transform their input data, and cannot run code. */
import { readFileSync } from "node:fs";
import { basename, dirname, resolve } from "node:path";
import {
  CaptureTag,
  type Context,
  EchoTag,
  type Emitter,
  Liquid,
  LiquidError,
  type Template as Parsed,
  Value,
  defaultOptions,
  toValue,
} from "liquidjs";
import { CommandError } from "../exit-codes.ts";
import { decodeText } from "../../config/saved-text.ts";
import { BEGIN, END, type Insert, MARK, UnsafeValueError, scalarText } from "./escaping.ts";
import { JsonText } from "./json-text.ts";
import { type Filter, handleMissingValues } from "./missing-values.ts";
import { type Data, SOURCE_KINDS, type Source } from "./sources.ts";

/** Rendering failed because a value is missing or cannot be escaped safely. */
export class NotRendered extends Error {}

const VARIABLES = [...SOURCE_KINDS, "env"];

const NO_CHARACTERS = new RegExp(`[${BEGIN}${END}]`, "g");

/** Length of a value in messages. */
const SHOWN = 60;

/** Reads a template or a part of one, in the encoding in which it was saved. @throws CommandError, or the system's error */
const textIn = (path: string): string => decodeText(readFileSync(path), (why) => new CommandError(`${path} ${why}`));

export class Template {
  /** The data that the template references. */
  readonly sources: readonly Source[];
  readonly #name: string;
  readonly #insert: Insert;
  readonly #engine: Liquid;
  readonly #parsed: Parsed[];
  /** Values that have been written since the rendering began. */
  #values: unknown[] = [];

  /** @throws CommandError if the template is unreadable or invalid */
  constructor(path: string, insert: Insert) {
    this.#name = basename(path);
    this.#insert = insert;
    this.#engine = new Liquid({
      root: dirname(resolve(path)),
      fs: { ...defaultOptions.fs, readFileSync: textIn },
      strictFilters: true,
      strictVariables: true,
      lenientIf: true,
      outputEscape: (value: unknown) => this.#mark(value),
    });
    handleMissingValues(this.#engine);
    markJson(this.#engine, (value) => this.#mark(value));
    // This tag bypasses `outputEscape`.
    delete this.#engine.tags["cycle"];
    this.#engine.registerFilter("raw", {
      raw: true,
      handler: (value: unknown) => scalarText(required(value)).replaceAll(NO_CHARACTERS, "\uFFFD"),
    });
    this.#engine.registerFilter("parse_json", (text: unknown) => JSON.parse(scalarText(text)) as unknown);
    const withValues = (text: string): string => text.replaceAll(MARK, (_, number: string) => scalarText(this.#values[Number(number)]));
    this.#engine.registerTag(
      "capture",
      /** Captured text is an ordinary value: filters apply to it, and it is escaped on output. */
      class extends CaptureTag {
        override *render(context: Context): Generator<unknown, void, string> {
          yield* super.render(context);
          const variables = context.bottom() as Record<string, string>;
          variables[this.variable] = withValues(variables[this.variable]!);
        }
      },
    );
    const text = textIn(path);
    if (text.search(NO_CHARACTERS) >= 0)
      throw new CommandError(`${path} has a character that Unicode does not allow in texts: U+FDD0 or U+FDD1`);
    try {
      this.#parsed = this.#engine.parse(text, resolve(path));
      this.sources = this.#engine.globalVariableSegmentsSync(this.#parsed).flatMap((segments) => sourceOf(segments));
    } catch (error) {
      throw new CommandError(`${path}: ${firstLine(error)}`);
    }
  }

  /** @throws NotRendered */
  render(data: Data): string {
    this.#values = [];
    const all = { ...data, env: process.env };
    try {
      const text = this.#engine.renderSync(this.#parsed, all) as string;
      return this.#insert(text, this.#values);
    } catch (error) {
      throw new NotRendered(`${this.#name}: ${problem(error, all)}`);
    }
  }

  #mark(value: unknown): string {
    this.#values.push(required(value));
    return `${BEGIN}${this.#values.length - 1}${END}`;
  }
}

/** Makes the filter `json` return `JsonText`. @param mark returns the placeholder for a value */
function markJson(engine: Liquid, mark: (value: unknown) => string): void {
  const json = engine.filters["json"] as Filter;
  for (const name of ["json", "jsonify"]) {
    engine.registerFilter(name, function (value: unknown, ...args: unknown[]) {
      const text = json.call(this, value, ...args);
      return typeof text === "string" ? new JsonText(text) : text;
    });
  }
  engine.registerTag(
    "echo",
    /** Unlike `{{ }}`, the engine's tag converts `JsonText` to a string before it is escaped. */
    class extends EchoTag {
      override *render(context: Context, emitter: Emitter): Generator<unknown, void, unknown> {
        const [expression] = this.arguments();
        if (!(expression instanceof Value) || expression.filters.at(-1)?.raw === true) return yield* super.render(context, emitter);
        const value = yield expression.value(context, false);
        emitter.write(mark(value instanceof JsonText ? value : toValue(value)));
      }
    },
  );
}

/** A filter can return nothing, for example `first` of an empty list. @throws Error */
function required(value: unknown): unknown {
  if (value === undefined || value === null) throw new Error("a value is missing; the filter default can replace it");
  return value;
}

/** @throws Error for a variable that does not exist */
function sourceOf([root, name]: readonly unknown[]): Source[] {
  if (root === "env") return [];
  const kind = SOURCE_KINDS.find((one) => one === root);
  if (kind === undefined) throw new Error(`there is no variable ${String(root)}, only ${VARIABLES.join(", ")}`);
  // The engine reports an index that it cannot resolve, such as an unquoted name, as empty. For `under`, that would select all keys.
  if (typeof name === "string" && name !== "") return [{ kind, name }];
  if (name !== "" && (kind === "services" || kind === "config")) return [{ kind, name: undefined }];
  throw new Error(`${kind} needs a name in the template itself, in plain quotes, such as ${kind}["/app/"]`);
}

function problem(error: unknown, data: object): string {
  if (error instanceof UnsafeValueError) return `${nameIn(data, error.value) ?? shown(error.value)} ${error.message}`;
  if (!(error instanceof LiquidError)) return (error as Error).message;
  const [, missing, line] = /^undefined variable: (.*?),.* line:(\d+)/.exec(error.message) ?? [];
  return missing === undefined ? firstLine(error) : `${missing} is missing (line ${line})`;
}

function firstLine(error: unknown): string {
  return (error as Error).message.split("\n", 1)[0]!.replace(/,( file:.*,)? line:(\d+), col:\d+$/, " (line $2)");
}

const shown = (value: unknown): string => {
  const text = JSON.stringify(value);
  return text.length > SHOWN ? `${text.slice(0, SHOWN)}…` : text;
};

/** Where a value comes from, such as `config.app.motd`. Undefined if a filter has changed it. */
function nameIn(data: unknown, value: unknown): string | undefined {
  if (typeof data !== "object" || data === null) return undefined;
  for (const [name, one] of Object.entries(data)) {
    const within = one === value ? "" : nameIn(one, value);
    if (within === undefined) continue;
    const step = /^[A-Za-z_][\w-]*$/.test(name) ? name : Array.isArray(data) ? `[${name}]` : `[${JSON.stringify(name)}]`;
    return `${step}${within === "" || within.startsWith("[") ? "" : "."}${within}`;
  }
  return undefined;
}
