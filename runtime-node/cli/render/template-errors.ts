/**
 * Messages for a template that cannot be rendered. They go to logs, and values may be secrets. So a message names a variable, or quotes the
 * template, and includes the message of another error only if that is known to show no value.
 */
import { AssertionError, LiquidError, ParseError, type Token, TokenizationError, TypeGuards, UndefinedVariableError } from "liquidjs";
import { CommandError } from "../../exit-codes.ts";
import { UnsafeValueError } from "./escaping.ts";

/** Stops a rendering. The message shows no value. */
export class TemplateError extends Error {}

/** A template uses data that was not read from the store, and so cannot tell whether it is missing. */
export class UnreadDataError extends Error {
  /** @param path such as `["config", "app"]` */
  constructor(path: readonly string[]) {
    super(variableAt(path));
  }
}

/** Errors of the JavaScript engine that always have the same text. */
const FIXED_MESSAGE = /^(URI malformed|Invalid string length|Maximum call stack size exceeded)$/;

/** Length of a quotation from the template. */
const QUOTED_MAX = 100;

/** Describes an error of a rendering. @param variables to find the name of a value */
export function describeError(error: unknown, variables: object): string {
  if (!(error instanceof LiquidError)) return causeOf(error, undefined, variables);
  if (error instanceof ParseError || error instanceof TokenizationError) return describeSyntaxError(error);
  const cause = error.originalError;
  const text = error instanceof UndefinedVariableError ? lookupProblem(error, variables) : causeOf(cause, error.token, variables);
  return `${text} (line ${error.token.getPosition()[0]})`;
}

/** The engine's message without its excerpt and column. It quotes only the template. */
export function describeSyntaxError(error: unknown): string {
  return (error as Error).message.split("\n", 1)[0]!.replace(/,( file:.*,)? line:(\d+), col:\d+$/, " (line $2)");
}

function lookupProblem({ originalError: cause, token }: LiquidError, variables: object): string {
  // The path of `a[b]` contains the value of `b`.
  const isLiteral = TypeGuards.isPropertyAccessToken(token) && token.props.every((step) => "content" in step);
  if (cause instanceof UnreadDataError) {
    const name = isLiteral ? cause.message : quoted(token);
    const why = "only an include with a variable name, or the expression of a filter, uses it";
    return `${name} was not read, because ${why}. Add {% assign used = ${name} %} to the template`;
  }
  const missing = (cause as { readonly variableName?: string }).variableName;
  return missing === undefined ? causeOf(cause, token, variables) : `${isLiteral ? missing : quoted(token)} is missing`;
}

function causeOf(error: unknown, token: Token | undefined, variables: object): string {
  const subject = token === undefined ? "a value" : quoted(token);
  if (error instanceof UnsafeValueError) return `${nameIn(variables, error.value) ?? subject} ${error.message}`;
  const { name, message, code } = error as NodeJS.ErrnoException;
  if (error instanceof TemplateError || error instanceof CommandError || error instanceof AssertionError) return message;
  if (code === "ENOENT") return `${subject} names a file that does not exist`;
  return `${subject} fails: ${FIXED_MESSAGE.test(message) ? message : (code ?? `an argument is invalid (${name})`)}`;
}

function quoted(token: Token): string {
  const text = token.getText().trim().replaceAll(/\s+/g, " ");
  return text.length > QUOTED_MAX ? `${text.slice(0, QUOTED_MAX)}…` : text;
}

/** Where a value comes from, such as `config.app.motd`. Undefined if a filter has changed it. */
export function nameIn(variables: object, value: unknown): string | undefined {
  const path = pathIn(variables, value);
  return path && variableAt(path);
}

function pathIn(data: unknown, value: unknown): (string | number)[] | undefined {
  if (typeof data !== "object" || data === null) return undefined;
  for (const [name, one] of Object.entries(data)) {
    const within = one === value ? [] : pathIn(one, value);
    if (within !== undefined) return [Array.isArray(data) ? Number(name) : name, ...within];
  }
  return undefined;
}

/** Writes a path in Liquid's syntax. */
function variableAt([root, ...steps]: readonly (string | number)[]): string {
  return `${root}${steps.map((step) => (/^[A-Za-z_][\w-]*$/.test(String(step)) ? `.${step}` : `[${JSON.stringify(step)}]`)).join("")}`;
}
