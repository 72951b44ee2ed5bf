/** Generates docs/reference/v1.md from the OpenAPI document of the v1 API, and from what each operation needs: `npm run docs:generate`. */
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

const HEAD = `# HTTP API

<!-- Made from the operations in core/api/v1 by \`npm run docs:generate\`; a test compares them. -->

This page lists every operation of v1, Quorate's own HTTP API. For an introduction, see [Choosing an API](../guides/choosing-an-api.md), and for examples, the [recipes](../recipes/README.md). \`GET /v1/openapi.json\` describes the request and response bodies in full, and you can [generate a client](../guides/typed-clients.md) from it.

**Access** says what an operation needs while authentication is on: an entry of a [role or scoped token](../guides/access-control.md), or one of the [access levels](access.md). Parameters go into the query string unless they are marked as headers. Optional fields of a body end with a question mark.

## Conventions

- **Names** have 1 to 256 bytes, and are percent-encoded in a path. A slash is \`%2F\`, except in the keys of \`/v1/kv\`. Because URLs drop the segments \`.\` and \`..\`, write those as \`%FF.\` and \`%FF..\`.
- **Durations** are written as \`250ms\`, \`15s\` or \`1h\`. A number without a unit means milliseconds, and gets a \`Quorate-Warning\` header if it looks like seconds.
- **An earlier state** is given as a revision, as a duration before now, or as a time such as \`2026-01-31T08:00:00Z\`.
- **Flags** such as \`?prefix\` need no value. They also accept \`true\`, \`True\` or \`1\`, and \`false\`, \`False\` or \`0\`.
- **Credentials** go into the header \`Authorization\`, as \`Bearer TOKEN\` or with Basic authentication. A link can have \`?token=\` instead.
- **Long polling:** send \`wait=20s\`, and the ETag of the last response in \`If-None-Match\`. Status 304 means that nothing has changed in that time.
- **Event streams:** with \`Accept: text/event-stream\`, the response has the current state and then the changes. Send \`Last-Event-ID\` to resume a stream.
- **WebSockets:** at \`/v1/watch\`, the message \`{"id":"a","watch":{"prefix":"jobs/","after":41}}\` starts a watch, and \`{"id":"a","cancel":true}\` ends it. Changes arrive as \`{id, event, data}\`.
- **Reads without a quorum:** with \`?serializable\`, the member responds at once from its own data, which can be slightly out of date.
- **Revisions:** the response header \`Quorate-Revision\` is the revision of the state that was read, and \`Quorate-Time\` is the store's clock. A request with \`Quorate-Min-Revision\` gets status 503 rather than an older state.
- **Transactions:** a comparison has the form \`{"key":"a","target":"modRevision","is":"equal","than":17}\`. With only \`key\`, it requires that the key exists. The operations are \`get\`, \`put\`, \`append\`, \`delete\` and \`txn\`, as in \`{"op":"put","key":"a","value":"1"}\`.
- **Binary data** in JSON is written as \`{"base64":"…"}\`.
- **Lists and objects** in a body can have at most 10,000 entries, except within values and messages.

## Errors

An error is a JSON object. \`status\` is the HTTP status, \`code\` identifies the error for programs, and \`detail\` explains it. Where they apply, \`field\` names the invalid input and \`retryAfterMs\` says when to retry. \`outcome\` is \`none\` if nothing was written, and \`unknown\` if the write may have happened.

| Status | Meaning                                                                                          |
| ------ | ------------------------------------------------------------------------------------------------ |
| 404    | It does not exist. Deleting something that does not exist is not an error.                       |
| 409    | The request conflicts with the current state, for example because another client holds the lock. |
| 410    | It has ended, or the revision has been compacted.                                                |
| 412    | A condition of the request is not met.                                                           |
| 423    | The time to wait ran out.                                                                        |
| 429    | A limit is reached.                                                                              |
`;

const LEVELS = {
  keys: "permissions for the keys",
  anyone: "anyone",
  user: "any user or scoped token",
  unscoped: "any user",
  root: "`root`",
} as const;

/** The text of docs/reference/v1.md. */
export function v1Page(): string {
  const document = v1Document(packageVersion()) as unknown as Document;
  const operations = Object.entries(document.paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({ name: `${method.toUpperCase()} ${path}`, operation })),
  );
  const parts = [HEAD.trimEnd()];
  for (const tag of new Set(operations.map(({ operation }) => operation.tags[0]!))) {
    const group = operations.filter(({ operation }) => operation.tags[0] === tag);
    parts.push(`## ${tag}`, ...group.map(({ name, operation }) => section(name, operation, document.components.schemas)));
  }
  return `${parts.join("\n\n")}\n`;
}

function accessOf(name: string): string {
  const door = V1_DOORS[name] ?? V1_DOORS[name.replace("{key}", "{key*}").replace(/\/(read|write)$/, "/{mode}")];
  if (door === undefined) throw new Error(`access-table.ts does not say what ${name} needs`);
  if (door.token === undefined) return LEVELS[door.right];
  const entries = door.withToken === undefined ? [door.token] : [door.token, door.withToken];
  return entries.map((entry) => `\`${entry.replace(/:.*:/, ":NAME:")}\``).join(" and ");
}

function section(name: string, operation: Operation, known: Document["components"]["schemas"]): string {
  const { summary, parameters = [], requestBody } = operation;
  const fields = [...new Set(Object.values(requestBody?.content ?? {}).flatMap(({ schema }) => fieldsOf(schema, known)))];
  const body = [...(fields.length === 0 ? [] : [`\`{${fields.join(", ")}}\``]), ...(requestBody?.description?.split("\n") ?? [])];
  return [
    `### \`${name}\`\n\n${summary}\n`,
    `- **Access:** ${accessOf(name)}`,
    ...(body.length === 0 ? [] : [`- **Body:** ${body.join(" ")}`]),
    ...parameters.filter((one) => one.in !== "path").map(parameterLine),
  ].join("\n");
}

function parameterLine({ name, in: place, required, description = "" }: Parameter): string {
  const notes = [...(place === "header" ? ["header"] : []), ...(required ? ["required"] : [])];
  return `- \`${name}\`${notes.length === 0 ? "" : ` (${notes.join(", ")})`}: ${description}`.trimEnd();
}

/** The field names of an object; optional ones end with a question mark. */
function fieldsOf({ $ref, anyOf, oneOf, properties = {}, required = [] }: Schema, known: Document["components"]["schemas"]): string[] {
  if ($ref !== undefined) return fieldsOf(known[$ref.slice($ref.lastIndexOf("/") + 1)]!, known);
  const choices = (anyOf ?? oneOf ?? []).flatMap((one) => fieldsOf(one, known));
  return [...choices, ...Object.keys(properties).map((name) => `${name}${required.includes(name) ? "" : "?"}`)];
}

if (process.argv[1] === import.meta.filename) writeFileSync(V1_PAGE, v1Page());
