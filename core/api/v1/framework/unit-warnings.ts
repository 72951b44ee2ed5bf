/** Finds durations in a request that were probably meant as seconds, and logs the first one of each operation and field. */
import { type DurationField, PLAUSIBLE_MS, unitWarning } from "../../../recipes/unit-warning.ts";
import type { ApiRequest } from "../../http/exchange.ts";
import { isObject } from "./fields.ts";
import { parseJson } from "./json-body.ts";
import { BYTES, type Operation } from "./operation.ts";
import type { V1Deps } from "./services.ts";

const FIELDS = Object.keys(PLAUSIBLE_MS) as DurationField[];
const IN_QUERY = new RegExp(`(?:^|&)(${FIELDS.join("|")})=([\\d.]+)(?=&|$)`, "g");
const IN_JSON = new RegExp(`"(${FIELDS.join("|")})"\\s*:\\s*"?([\\d.]+)["\\s,}]`, "g");
/** In a query, `keep` is a flag. */
const NOT_IN_QUERY: readonly string[] = ["keep"];
const NOT_IN_QUERY_OF_SDK = [...NOT_IN_QUERY, "wait"];
/** The members of a body that contain more settings. All others may contain the user's own data. */
const NESTED = ["txns", "success", "failure", "target", "rate", "check"];
/** Longer bodies are not checked, because they could not be parsed again without yielding. */
const BODY_BYTES_MAX = 64 * 1_024;

export class UnitWarnings {
  readonly #onWarning: V1Deps["onWarning"];
  readonly #logged = new Set<string>();

  constructor(onWarning: V1Deps["onWarning"]) {
    this.#onWarning = onWarning;
  }

  /** Returns the warning for a request that has passed validation, if there is one. */
  check(operation: Operation, request: ApiRequest): string | undefined {
    return this.#report(operation, searchQuery(request) ?? searchBody(operation, request.body));
  }

  /** Like `check`, for a request that has failed, perhaps because its wait was too short. Its body may be invalid, and is not read. */
  checkFailed(operation: Operation, request: ApiRequest): string | undefined {
    return this.#report(operation, searchQuery(request));
  }

  #report(operation: Operation, warning: string | undefined): string | undefined {
    if (warning === undefined) return undefined;
    const route = `${operation.method} ${operation.path}`;
    const key = `${route} ${warning.split(" ")[0]}`;
    if (!this.#logged.has(key)) this.#onWarning?.(warning, { route });
    this.#logged.add(key);
    return warning;
  }
}

function searchQuery(request: ApiRequest): string | undefined {
  if (request.query.search(IN_QUERY) < 0) return undefined;
  return searchText(request.query, IN_QUERY, mayBeFromSdk(request) ? NOT_IN_QUERY_OF_SDK : NOT_IN_QUERY);
}

/**
 * The SDK sends the remaining time of a wait as a bare number, and prints every warning. Its releases do not name themselves, but they
 * bypass caches, which adds `Pragma`. Browsers, Deno, Bun, Workers and calls within a process may lack that header.
 */
function mayBeFromSdk(request: ApiRequest): boolean {
  const agent = request.header("user-agent");
  return request.header("pragma") !== undefined || agent === undefined || /^(Mozilla|Deno|Bun)\//.test(agent);
}

function searchText(text: string, pattern: RegExp, ignored: readonly string[] = []): string | undefined {
  if (text.search(pattern) < 0) return undefined; // `matchAll` would copy the pattern for every request
  for (const [, field, value] of text.matchAll(pattern)) {
    const warning = ignored.includes(field!) ? undefined : unitWarning(field as DurationField, value);
    if (warning !== undefined) return warning;
  }
  return undefined;
}

function searchBody({ body: schema, group }: Operation, body: ApiRequest["body"]): string | undefined {
  if (schema === undefined || schema === BYTES || group.hasUserBodies || body.length > BODY_BYTES_MAX) return undefined;
  const isSuspect = body.includes('"backoff"') || searchText(body, IN_JSON) !== undefined;
  return isSuspect ? searchJson(parseJson(body, "body")) : undefined;
}

function searchJson(json: unknown): string | undefined {
  if (Array.isArray(json)) return json.map(searchJson).find(Boolean);
  if (!isObject(json)) return undefined;
  const backoff = isObject(json["backoff"]) ? json["backoff"] : {};
  const values: Record<string, unknown> = { ...json, "backoff.min": backoff["min"], "backoff.max": backoff["max"] };
  return FIELDS.map((field) => unitWarning(field, values[field])).find(Boolean) ?? searchJson(NESTED.map((name) => json[name]));
}
