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
  check(operation: Operation, { query, body }: ApiRequest): string | undefined {
    // In a query, `keep` is a flag.
    const warning = searchText(query, IN_QUERY, "keep") ?? searchBody(operation, body);
    if (warning === undefined) return undefined;
    const route = `${operation.method} ${operation.path}`;
    const key = `${route} ${warning.split(" ")[0]}`;
    if (!this.#logged.has(key)) this.#onWarning?.(warning, { route });
    this.#logged.add(key);
    return warning;
  }
}

function searchText(text: string, pattern: RegExp, ignored?: DurationField): string | undefined {
  if (text.search(pattern) < 0) return undefined; // `matchAll` would copy the pattern for every request
  for (const [, field, value] of text.matchAll(pattern)) {
    const warning = field === ignored ? undefined : unitWarning(field as DurationField, value);
    if (warning !== undefined) return warning;
  }
  return undefined;
}

function searchBody({ body: schema, group }: Operation, body: ApiRequest["body"]): string | undefined {
  if (schema === undefined || schema === BYTES || group.hasUserBodies || body.length > BODY_BYTES_MAX) return undefined;
  return searchText(body, IN_JSON) && searchJson(parseJson(body, "body"));
}

function searchJson(json: unknown): string | undefined {
  if (Array.isArray(json)) return json.map(searchJson).find(Boolean);
  if (!isObject(json)) return undefined;
  return FIELDS.map((field) => unitWarning(field, json[field])).find(Boolean) ?? searchJson(NESTED.map((name) => json[name]));
}
