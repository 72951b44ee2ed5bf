/** Generates docs/reference/v1.md from the OpenAPI document of the v1 API, and from what each operation needs: `npm run docs:generate`. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { v1Document } from "../../core/api/v1/framework/description.ts";
import { packageVersion } from "../../runtime-node/package-version.ts";
import { V1_DOORS } from "../../test/support/access/access-table.ts";
import { PROJECT_ROOT } from "../../test/support/servers/start-quorate.ts";
import { type Components, type Response, type Schema, replyLines } from "./v1-replies.ts";

export const V1_PAGE = join(PROJECT_ROOT, "docs", "reference", "v1.md");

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
  readonly responses: Readonly<Record<string, Response>>;
}

interface Document {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components: { readonly schemas: Components };
}

const HEAD = `# HTTP API

<!-- Made from the operations in core/api/v1 by \`npm run docs:generate\`; a test compares them. -->

This page lists every operation of v1, Quorate's own HTTP API. To get started, read the [HTTP guide](../guides/http.md). \`GET /v1/openapi.json\` describes the request and response bodies in full, and you can generate a client from it.

Each operation has up to three labels, followed by its own parameters:

- **Access** is what it needs while authentication is on: an entry of a [role or scoped token](../guides/access-control.md), or an [access level](access.md).
- **Body** lists the fields of a JSON body. Optional ones end with a question mark.
- **Accepts** lists its [common parameters](#common-parameters).

Parameters go into the query string unless they are marked as headers.

The statuses of its replies come last, each with an example of the body. In the examples, \`"…"\` stands for any text or value, and \`NAME\` for a name of yours. A key, value or message body that is not UTF-8 is \`{"base64":"…"}\` instead of text. Every operation can also fail with an [error](#errors).

## Conventions

- **Names** have 1 to 256 bytes, and are percent-encoded in a path. A slash is \`%2F\`, except in the keys of \`/v1/kv\`. Because URLs drop the segments \`.\` and \`..\`, write those as \`%FF.\` and \`%FF..\`.
- **Durations** are written as \`250ms\`, \`15s\` or \`1h\`. A number without a unit is refused, except \`0\`.
- **An earlier state** is given as a revision, as a duration before now, or as a time such as \`2026-01-31T08:00:00Z\`.
- **Flags** such as \`?prefix\` need no value. They also accept \`true\`, \`True\` or \`1\`, and \`false\`, \`False\` or \`0\`.
- **Credentials** go into the header \`Authorization\`, as \`Bearer TOKEN\` or with Basic authentication. A link can have \`?token=\` instead.
- **Conditions:** an operation accepts \`If-Match\`, \`If-None-Match\` and \`Quorate-Ack\` if it lists them. Otherwise the request gets status 400, except for a read with \`If-None-Match\`.
- **Bodies** are sent whole and uncompressed. A request with \`Content-Encoding\` or \`Content-Range\` gets status 400.
- **Long polling:** send \`wait=20s\`. To wait for a change of a key or a list, also send the ETag of the last response in \`If-None-Match\`. How a wait ends without a result depends on the operation: 304 for such a read, 204 for a take, a watch or the events of a topic, 423 for a lock or a barrier, 202 if you stay queued or in a rendezvous, and 200 for a rollout. Replies with 204 and 304 have no body.
- **Early headers:** with \`Quorate-Early-Headers: true\`, a request with \`wait\` and without \`If-None-Match\` gets status 200 and that header after 25 ms, if it has no response by then. An event stream follows, whose event \`reply\` has the real \`status\`, \`headers\` and \`body\`, as text. If the stream ends before that, the outcome is unknown. Metrics and middleware see status 200. The JavaScript client uses this in Workers.
- **Event streams:** with \`Accept: text/event-stream\`, the response has the current state and then the changes. Send \`Last-Event-ID\` to resume a stream.
- **WebSockets:** at \`/v1/watch\`, the message \`{"id":"a","watch":{"prefix":"jobs/","after":41}}\` starts a watch, and \`{"id":"a","cancel":true}\` ends it. Changes arrive as \`{id, event, data}\`.
- **Revisions:** the response header \`Quorate-Revision\` is the revision of the state that was read, and \`Quorate-Time\` is the store's clock, which never goes back: subtract \`Quorate-Time-Ahead\`, if present, for the time of day. A request with \`Quorate-Min-Revision\` gets status 503 rather than an older state.
- **Failover:** a member that has had no leader for 3 seconds refuses requests that need one at once, with status 503. The response header \`Quorate-Failover\` means that the store has several members, each of which recognizes a repeated \`Idempotency-Key\`.
- **Restarts:** a server that stops answers long polls with status 503. The response header \`Quorate-Repeats\` means that a single server recognizes a repeated \`Idempotency-Key\` also after a restart.
- **Transactions:** a comparison has the form \`{"key":"a","target":"modRevision","is":"equal","than":17}\`. With only \`key\`, it requires that the key exists. The operations are \`get\`, \`put\`, \`append\`, \`delete\`, \`txn\`, \`enqueue\` and \`publish\`, as in \`{"op":"put","key":"a","value":"1"}\`. The last two have \`queue\` or \`topic\` in place of \`key\`.
- **Binary data** in JSON is written as \`{"base64":"…"}\`.
- **Lists and objects** in a body can have at most 10,000 entries, except within values and messages.

## Errors

An error is a JSON object. \`status\` is the HTTP status, \`code\` identifies the error for programs, and \`detail\` explains it. Where they apply, \`field\` names the invalid input and \`retryAfterMs\` says when to retry. \`outcome\` is \`none\` if nothing was written, and \`unknown\` if the write may have happened.

- **404:** It does not exist. Deleting something that does not exist is not an error, except for a delayed message or a dead letter.
- **409:** The request conflicts with the current state. For example, \`stale_holder\` means that the lock that guards a write was lost.
- **410:** It has ended, or the revision has been compacted.
- **412:** A condition of the request is not met.
- **423:** It is held by another client, or closed. With \`wait\`, it still was when the time ran out.
- **429:** A limit is reached.

[Limits and errors](limits-and-errors.md) says what to do about each error.
`;

/** Parameters that are described once, in their most frequent meaning. An operation in which one means something else describes it. */
const COMMON: Readonly<Record<string, readonly string[]>> = {
  "Reading and waiting": ["serializable", "wait", "last-event-id"],
  Writing: ["idempotency-key", "if-match", "quorate-guard", "quorate-ack"],
  "Acquiring and releasing": ["ttl", "id", "owner", "queue", "hold", "keep"],
  "Registering in a service, group or pool": ["quorate-secret"],
  "Selecting keys": ["key", "prefix"],
  "Listing names": ["after", "limit"],
};

/** One description for parameters that the OpenAPI document words differently from operation to operation. */
const DESCRIPTIONS: Readonly<Record<string, string>> = {
  serializable:
    "The member responds from its own data, which needs no quorum but can be slightly stale. If it has not reached the revision in `after` or `Last-Event-ID`, it catches up first, which needs a leader. A transaction with this flag may only read.",
  "idempotency-key":
    "Makes the request safe to repeat: it has no second effect. Depending on the operation, the key is remembered for an hour or a day, and a different request with it may be refused (422). See [Repeated requests](guarantees.md#repeated-requests).",
};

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
  const parameters = operations.flatMap(({ operation }) => parametersOf(operation));
  const parts = [HEAD.trimEnd(), "## Common parameters"];
  const common: Parameter[] = [];
  for (const [title, names] of Object.entries(COMMON)) {
    const group = names.map((name) => mostFrequent(name, parameters));
    common.push(...group);
    parts.push(`### ${title}`, group.map((one) => parameterLine({ ...one, required: false })).join("\n"));
  }
  for (const tag of new Set(operations.map(({ operation }) => operation.tags[0]!))) {
    const group = operations.filter(({ operation }) => operation.tags[0] === tag);
    parts.push(`## ${tag}`, ...group.map(({ name, operation }) => section(name, operation, document.components.schemas, common)));
  }
  return `${parts.join("\n\n")}\n`;
}

const parametersOf = ({ parameters = [] }: Operation): Parameter[] => parameters.filter((one) => one.in !== "path");
const descriptionOf = ({ name, description = "" }: Parameter): string => DESCRIPTIONS[name] ?? description;
const isSame = (a: Parameter, b: Parameter): boolean => a.name === b.name && descriptionOf(a) === descriptionOf(b);

function mostFrequent(name: string, parameters: readonly Parameter[]): Parameter {
  const named = parameters.filter((one) => one.name === name);
  const uses = (one: Parameter): number => named.filter((other) => isSame(one, other)).length;
  const [first] = named.toSorted((a, b) => uses(b) - uses(a));
  if (first === undefined) throw new Error(`no operation has the common parameter ${name}`);
  return first;
}

const mention = ({ name, required }: Parameter): string => `\`${name}\`${required ? " (required)" : ""}`;

function accessOf(name: string): string {
  const door = V1_DOORS[name] ?? V1_DOORS[name.replace("{key}", "{key*}").replace(/\/(read|write)$/, "/{mode}")];
  if (door === undefined) throw new Error(`access-table.ts does not say what ${name} needs`);
  if (door.token === undefined) return LEVELS[door.right];
  const entries = door.withToken === undefined ? [door.token] : [door.token, door.withToken];
  return entries.map((entry) => `\`${entry.replace(/:.*:/, ":NAME:")}\``).join(" and ");
}

function section(name: string, operation: Operation, known: Components, common: readonly Parameter[]): string {
  const { summary, requestBody } = operation;
  const parameters = parametersOf(operation);
  const accepted = parameters.filter((one) => common.some((other) => isSame(one, other)));
  const fields = [...new Set(Object.values(requestBody?.content ?? {}).flatMap(({ schema }) => fieldsOf(schema, known)))];
  const body = [...(fields.length === 0 ? [] : [`\`{${fields.join(", ")}}\``]), ...(requestBody?.description?.split("\n") ?? [])];
  return [
    `### \`${name}\`\n\n${summary}\n`,
    `- **Access:** ${accessOf(name)}`,
    ...(body.length === 0 ? [] : [`- **Body:** ${body.join(" ")}`]),
    ...(accepted.length === 0 ? [] : [`- **Accepts:** ${accepted.map(mention).join(", ")}`]),
    ...parameters.filter((one) => !accepted.includes(one)).map(parameterLine),
    ...replyLines(operation.responses, known),
  ].join("\n");
}

function parameterLine(parameter: Parameter): string {
  const { name, in: place, required } = parameter;
  const notes = [...(place === "header" ? ["header"] : []), ...(required ? ["required"] : [])];
  return `- \`${name}\`${notes.length === 0 ? "" : ` (${notes.join(", ")})`}: ${descriptionOf(parameter)}`.trimEnd();
}

/** The field names of an object; optional ones end with a question mark. */
function fieldsOf({ $ref, anyOf, oneOf, properties = {}, required = [] }: Schema, known: Components): string[] {
  if ($ref !== undefined) return fieldsOf(known[$ref.slice($ref.lastIndexOf("/") + 1)]!, known);
  const choices = (anyOf ?? oneOf ?? []).flatMap((one) => fieldsOf(one, known));
  return [...choices, ...Object.keys(properties).map((name) => `${name}${required.includes(name) ? "" : "?"}`)];
}

if (process.argv[1] === import.meta.filename) writeFileSync(V1_PAGE, v1Page());
