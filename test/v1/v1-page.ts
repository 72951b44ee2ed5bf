/** Generates docs/reference/v1.md from the OpenAPI document of the v1 API, and from what each operation needs: `npm run docs:v1`. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { v1Document } from "../../core/api/v1/framework/description.ts";
import { packageVersion } from "../../runtime-node/package-version.ts";
import { V1_DOORS } from "../auth/access-table.ts";
import { PROJECT_ROOT } from "../helpers/start-quorate.ts";

export const V1_PAGE = join(PROJECT_ROOT, "docs", "reference", "v1.md");

/** The parts of zod's JSON Schema that the page shows. */
interface Schema {
  readonly $ref?: string;
  readonly anyOf?: readonly Schema[];
  readonly oneOf?: readonly Schema[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
}

interface Parameter {
  readonly name: string;
  readonly in: string;
  readonly required: boolean;
  readonly description?: string;
}

interface Operation {
  readonly tags: readonly string[];
  readonly summary: string;
  readonly parameters?: readonly Parameter[];
  readonly requestBody?: { readonly description?: string; readonly content: Readonly<Record<string, { readonly schema: Schema }>> };
}

interface Document {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components: { readonly schemas: Readonly<Record<string, Schema>> };
}

const HEAD = `# The v1 API

<!-- Made from the operations in core/api/v1 by \`npm run docs:v1\`; a test compares them. -->

Every operation of Quorate's own HTTP API, which [Choosing an API](../guides/choosing-an-api.md) introduces. [Recipes](../recipes/README.md) explain locks, queues and the others; \`GET /v1/openapi.json\` has replies and types, also for [generated clients](../guides/typed-clients.md).

Brackets have the verb that a [scoped token](../guides/access-control.md) needs, as in \`locks:NAME:acquire\`, or [who else may do it](access.md). Without brackets, it takes permissions for the keys.

## Conventions

- **Names** have 1 to 256 bytes, percent-encoded in a path: a slash is \`%2F\`, except in the keys of \`/v1/kv\`. URLs drop \`.\` and \`..\`, so write \`%FF.\` and \`%FF..\`.
- **Durations** are \`250ms\`, \`15s\`, \`1h\` or a number of milliseconds. **Earlier states** are a revision, a duration, or a time such as \`2026-01-31T08:00:00Z\`. Flags such as \`?prefix\` need no value.
- **Sign in** with \`Authorization: Bearer TOKEN\` or \`Basic\`; in a link, with \`?token=\`.
- **Wait for a change** with \`wait=20s\` and the ETag of the last reply in \`If-None-Match\`. 304: nothing has changed.
- **Follow changes** with \`Accept: text/event-stream\`: first the present state, then events, which \`openapi.json\` names. \`Last-Event-ID\` resumes. On a WebSocket at \`/v1/watch\`, \`{"id":"a","watch":{"prefix":"jobs/","after":41}}\` starts a watch, \`{"id":"a","cancel":true}\` ends it, and changes arrive as \`{id, event, data}\`.
- **Read at once**, also without a quorum, with \`?serializable\`: the member's own data can be slightly out of date.
- **Headers**: \`Quorate-Revision\` is the state that a reply shows, \`Quorate-Time\` the store's clock. \`Quorate-Min-Revision\` in a request refuses an older state (503).
- **Transactions**: a comparison is \`{"key":"a","target":"modRevision","is":"equal","than":17}\`; with \`key\` alone, it has to exist. Operations are \`get\`, \`put\`, \`append\`, \`delete\` and \`txn\`, such as \`{"op":"put","key":"a","value":"1"}\`. Bytes that are no text are \`{"base64":"…"}\`.
- **Lists and objects** in a body have at most 10,000 entries, except within values and messages.
- **Errors** are JSON with \`status\`, \`detail\` (an explanation), \`code\` (for programs), \`field\` (what is invalid), \`retryAfterMs\`, and \`outcome\`: \`none\`, or \`unknown\` if the write may have happened. 404: there is none. 409: another client has it. 410: it has ended, or is compacted. 412: a condition is not met. 423: the wait ended first. 429: a limit is reached. Removing what does not exist is no error.

Braces have the fields of the body. Operations only name these parameters and headers, and those whose names say enough:
`;

/** The text of docs/reference/v1.md. */
export function v1Page(): string {
  const document = v1Document(packageVersion()) as unknown as Document;
  const operations = Object.entries(document.paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({ name: `${method.toUpperCase()} ${path}`, operation })),
  );
  const shared = sharedParameters(operations.map(({ operation }) => operation));
  const parts = [HEAD, ...[...shared].map(([name, text]) => `- \`${name}\`: ${text}`)];
  for (const tag of new Set(operations.map(({ operation }) => operation.tags[0]!))) {
    const group = operations.filter(({ operation }) => operation.tags[0] === tag);
    parts.push(`\n## ${tag}\n`, ...group.map(({ name, operation }) => line(name, operation, shared, document.components.schemas)));
  }
  return `${parts.join("\n")}\n`;
}

/** What the conventions explain, by the beginnings of descriptions. */
const EXPLAINED = /^(This member answers at once|ETag of an earlier reply|Resumes a stream)/;

const named = ({ parameters = [] }: Operation): Parameter[] =>
  parameters.filter((one) => one.in !== "path" && !EXPLAINED.test(one.description ?? ""));

/** Whether a description says no more than the name, as "Only instances with this tag." does. */
const repeatsName = (name: string, text: string): boolean => new RegExp(`^(Only|The) (\\w+ )*this ${name}[.]$`, "i").test(text);

/** Parameters that are described once, above all operations: what their names mean in several of them, unless there are many meanings. */
function sharedParameters(operations: readonly Operation[]): Map<string, string> {
  const all = operations.flatMap(named);
  return new Map(
    [...new Set(all.map(({ name }) => name))].flatMap((name) => {
      const texts = all.filter((one) => one.name === name).map(({ description = "" }) => description);
      const uses = (text: string): number => texts.filter((one) => one === text).length;
      const [text = ""] = texts.toSorted((a, b) => uses(b) - uses(a));
      return uses(text) > 1 && uses(text) > texts.length / 4 && !repeatsName(name, text) ? [[name, text] as const] : [];
    }),
  );
}

/** The first sentence, and what says more than a reader expects: what the body is, and defaults. The document has the others. */
function gist(text: string): string {
  const [first = "", ...others] = text.split(/(?<=[.])\s+(?=[A-Z`])/);
  return [first, ...others.filter((one) => /^(Default|Required)|\bbody\b/.test(one))].join(" ");
}

/** What a GET request returns, without saying that it does. */
const withoutReturns = (text: string): string => text.replace(/^Returns ./, (start) => start.at(-1)!.toUpperCase());

/** What the operation needs, unless that is permissions for its keys. */
function needOf(name: string, tag: string): string {
  const door = V1_DOORS[name] ?? V1_DOORS[name.replace("{key}", "{key*}")];
  if (door === undefined) throw new Error(`access-table.ts does not say what ${name} needs`);
  const { right, token } = door;
  if (token === undefined)
    return { keys: "", anyone: " (anyone)", user: " (any user)", unscoped: " (any user, no scoped token)", root: " (`root`)" }[right];
  const [kind, , verb] = token.split(":");
  return ` (${kind === tag ? verb : token})`;
}

function line(name: string, operation: Operation, shared: ReadonlyMap<string, string>, known: Document["components"]["schemas"]): string {
  const all = named(operation);
  const isShared = (one: Parameter): boolean => shared.get(one.name) === one.description;
  const isNamed = (one: Parameter): boolean =>
    isShared(one) || (!shared.has(one.name) && repeatsName(one.name, gist(one.description ?? "")));
  const asUsual = all.filter(isNamed).map((one) => `\`${one.name}\``);
  const own = all.filter((one) => !isNamed(one)).map((one) => `\`${one.name}\`: ${gist(one.description ?? "")}`);
  const body = Object.values(operation.requestBody?.content ?? {}).flatMap(({ schema }) => fieldsOf(schema, known));
  return [
    `- \`${name}\`${needOf(name, operation.tags[0]!)}: ${name.startsWith("GET ") ? withoutReturns(gist(operation.summary)) : gist(operation.summary)}`,
    ...(body.length === 0 ? [] : [`\`{${[...new Set(body)].join(", ")}}\`.`]),
    ...own,
    ...(operation.requestBody?.description === undefined ? [] : [operation.requestBody.description]),
    ...(asUsual.length === 0 ? [] : [`${asUsual.join(", ")}.`]),
  ].join(" ");
}

/** The field names of an object; optional ones end with a question mark. */
function fieldsOf({ $ref, anyOf, oneOf, properties = {}, required = [] }: Schema, known: Document["components"]["schemas"]): string[] {
  if ($ref !== undefined) return fieldsOf(known[$ref.slice($ref.lastIndexOf("/") + 1)]!, known);
  const choices = (anyOf ?? oneOf ?? []).flatMap((one) => fieldsOf(one, known));
  return [...choices, ...Object.keys(properties).map((name) => `${name}${required.includes(name) ? "" : "?"}`)];
}

if (process.argv[1] === import.meta.filename) writeFileSync(V1_PAGE, v1Page());
