/** Messages for fields that a schema refuses. Each says what the field must be, and follows the name of the field: `limit: must be at least 1`. */
import type * as z from "zod";
import { type QuorateError, errBadField } from "../../../errors.ts";

type Issue = z.core.$ZodRawIssue | z.core.$ZodIssue;

const TYPES: Readonly<Record<string, string>> = {
  array: "an array",
  boolean: "true or false",
  int: "a whole number",
  nonoptional: "present",
  null: "null",
  number: "a number",
  object: "an object",
  record: "an object",
  string: "a string",
  undefined: "left out",
};
const UNITS: Readonly<Record<string, string>> = { array: "items", string: "characters" };

/** Options for `safeParse`. Messages that a schema defines itself take precedence. */
export const FIELD_MESSAGES = {
  error: (issue: Issue): string | undefined => {
    switch (issue.code) {
      case "invalid_type":
        return issue.input === undefined ? "is required" : `must be ${TYPES[issue.expected] ?? issue.expected}`;
      case "invalid_value":
        return `must be ${choice(issue.values)}`;
      case "too_small":
        return issue.origin in UNITS && Number(issue.minimum) === 1 ? "must not be empty" : bound("at least", issue.minimum, issue.origin);
      case "too_big":
        return bound("at most", issue.maximum, issue.origin);
      case "unrecognized_keys":
        return `must not contain ${issue.keys.map((key) => JSON.stringify(key)).join(", ")}`;
      case "invalid_union":
        return unionMessage(issue);
      default:
        return undefined;
    }
  },
};

function choice(values: readonly unknown[]): string {
  const texts = values.map((value) => JSON.stringify(value));
  return texts.length < 2 ? texts.join("") : `${texts.slice(0, -1).join(", ")} or ${texts.at(-1)}`;
}

function bound(which: string, count: number | bigint, origin: string): string {
  const unit = UNITS[origin];
  return unit === undefined ? `must be ${which} ${count}` : `must have ${which} ${count} ${unit}`;
}

/** The problem of the alternative that fits best, which is one of the right type; otherwise the types of all alternatives. */
function unionMessage(issue: Extract<Issue, { code: "invalid_union" }>): string | undefined {
  if (issue.errors.length === 0) return "options" in issue && Array.isArray(issue.options) ? `must be ${choice(issue.options)}` : undefined;
  const firsts = issue.errors.flatMap(([first]) => (first === undefined ? [] : [first]));
  // An object that has a field of another alternative was meant to be that one.
  const meant = issue.errors.filter((errors) => !errors.some(({ code, path }) => code === "unrecognized_keys" && path.length === 0));
  const near = [...meant.flatMap((errors) => errors.slice(0, 1)), ...firsts].find(
    ({ code, path }) => path.length > 0 || (code !== "invalid_type" && code !== "invalid_value"),
  );
  if (near !== undefined) return `${near.path.join(".")} ${near.message}`.trimStart();
  const types = [...new Set(firsts.map(({ message }) => message))];
  return types.map((message, at) => (at === 0 ? message : message.replace(/^must be /, ""))).join(" or ");
}

/** The error for the first invalid field. @param location names the whole input @param parentPath path to the validated value */
export function badField({ issues }: z.ZodError, location: string, parentPath: readonly PropertyKey[] = []): QuorateError {
  const [issue] = issues;
  const path = [...parentPath, ...(issue?.path ?? [])].map(String).join(".");
  const field = path === "" ? location : path;
  return errBadField(field, `${field}: ${issue?.message ?? "is invalid"}`);
}
