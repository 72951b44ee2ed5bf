/** The replies of an operation in docs/reference/v1.md: each status, with an example that is made from its schema. */

/** The parts of zod's JSON Schema that the page shows. */
export interface Schema {
  readonly $ref?: string;
  readonly description?: string;
  readonly anyOf?: readonly Schema[];
  readonly oneOf?: readonly Schema[];
  readonly type?: string | readonly string[];
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly items?: Schema;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly additionalProperties?: Schema | boolean;
}

/** The schemas that `$ref` names. */
export type Components = Readonly<Record<string, Schema>>;

export interface Response {
  readonly description: string;
  readonly content?: Readonly<Record<string, { readonly schema: Schema }>>;
}

const TIME = Date.UTC(2026, 0, 31, 8);

/** Typical values, by the name of their field. */
const NUMBERS: readonly (readonly [field: RegExp, value: number])[] = [
  [/^(time|at|since|oldest)$|At(Ms)?$/, TIME],
  [/[rR]evisions?$|^(fence|after|next|cursor|closed|target|consumers|incarnation)$/, 42],
  [/Ms$|^maxAge$/, 1_000],
  [/^ttl$/, 15],
  [/^status$/, 200],
];
const TEXTS: readonly (readonly [field: RegExp, value: string])[] = [
  [/^lease$/, "7587869753"],
  [/^(set|changed|deleted)$/, "color"],
  [/^(name|names|service|queue|retired)$/, "orders"],
  [/^(owner|worker|member|members)$/, "worker-1"],
  [/^address$/, "10.0.0.7"],
];

/** Null in the usual case. */
const FAILURES = /^problem$/;

/** An example, and what else a reply of its schema can have. */
export class Example {
  readonly value: unknown;
  /** Paths of the fields that the example leaves out, such as `messages[].group`. */
  readonly optional: string[] = [];
  readonly nullable: string[] = [];
  /** Paths of objects that have several forms, of which the example has the first. */
  readonly varying: string[] = [];
  readonly #components: Components;
  readonly #situation: string;

  /** @param situation the description of the reply */
  constructor(schema: Schema, components: Components, situation = "") {
    this.#situation = situation;
    this.#components = components;
    this.value = this.#valueOf(schema, "", "", []);
  }

  /** @param within the references that lead here, at which a recursive schema ends */
  #valueOf(schema: Schema, field: string, path: string, within: readonly string[]): unknown {
    const { $ref } = schema;
    if ($ref !== undefined) {
      return within.includes($ref) ? undefined : this.#valueOf(this.#components[$ref.split("/").at(-1)!]!, field, path, [...within, $ref]);
    }
    const alternatives = schema.anyOf ?? schema.oneOf ?? [];
    if ([schema, ...alternatives].some(({ type }) => [type].flat().includes("null")) && path !== "") {
      this.nullable.push(path);
      const nullIf = /null if it (is \w+)/.exec(schema.description ?? "")?.[1];
      if (FAILURES.test(field) || (nullIf !== undefined && this.#situation.includes(nullIf))) return null;
    }
    if (alternatives.filter(({ type, $ref: named }) => type === "object" || named).length > 1 && path !== "") this.varying.push(path);
    if (alternatives.length > 0) return this.#valueOf(alternatives[0]!, field, path, within);
    if (schema.const !== undefined || schema.enum !== undefined) return schema.const ?? schema.enum![0];
    const [type] = [schema.type].flat();
    if (type === "null") return null;
    if (type === "boolean") return true;
    if (type !== "string" && schema.description?.includes("since 1970") === true) return TIME;
    if (type === "integer" || type === "number") return NUMBERS.find(([pattern]) => pattern.test(field))?.[1] ?? 1;
    if (type === "array") return [this.#valueOf(schema.items ?? {}, field, `${path}[]`, within)].filter((item) => item !== undefined);
    if (type !== "object") return TEXTS.find(([pattern]) => pattern.test(field))?.[1] ?? "…";
    const pathOf = (name: string): string => (path === "" || path === "[]" ? name : `${path}.${name}`);
    const { properties, required = [], additionalProperties: others } = schema;
    if (properties === undefined) return typeof others === "object" ? { NAME: this.#valueOf(others, field, pathOf("NAME"), within) } : {};
    const names = Object.keys(properties);
    this.optional.push(...names.filter((name) => !required.includes(name)).map(pathOf));
    const present = names.filter((name) => required.includes(name));
    return Object.fromEntries(present.map((name) => [name, this.#valueOf(properties[name]!, name, pathOf(name), within)]));
  }
}

/** One list item for each status but those of errors, which all have one form. */
export function replyLines(responses: Readonly<Record<string, Response>>, components: Components): string[] {
  return Object.entries(responses)
    .filter(([status]) => status !== "default")
    .map(([status, { description, content = {} }]) => {
      const json = content["application/json"]?.schema;
      const hasBytes = "application/octet-stream" in content;
      // Beside bytes, a schema without a type stands for a stored value that happens to be JSON.
      const schemas = json === undefined ? [] : (json.anyOf ?? json.oneOf ?? [json]).filter((one) => one.type ?? one.$ref ?? one.anyOf);
      const examples = schemas.map((schema) => describe(new Example(schema, components, description)));
      const bodies = [...(hasBytes ? ["raw bytes"] : []), ...examples];
      const body = bodies.length > 0 ? `Body: ${bodies.join("; or ")}.` : Object.keys(content).length === 0 ? "No body." : "";
      return `- **${status}:** ${description} ${body}`.trimEnd();
    });
}

function describe({ value, optional, nullable, varying }: Example): string {
  const list = (paths: readonly string[]): string => paths.map((path) => `\`${path}\``).join(", ");
  // With spaces, so that a browser can wrap it.
  const text = JSON.stringify(value, null, 1).replaceAll(/,\n */g, ", ").replaceAll(/\n */g, "");
  const paths = { optional, "can be null": nullable, "has other forms too": varying };
  const notes = Object.entries(paths).flatMap(([label, found]) => (found.length === 0 ? [] : `${label}: ${list(found)}`));
  return `\`${text}\`${notes.length === 0 ? "" : ` (${notes.join("; ")})`}`;
}
