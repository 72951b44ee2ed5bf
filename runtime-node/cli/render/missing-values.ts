/**
 * Where a template may use a value that is missing. The engine runs with `strictVariables`, so that a file is never written with a gap.
 * That also fails constructs whose purpose is to handle absence, which are corrected here.
 */
import {
  type Context,
  Drop,
  type Emitter,
  ForTag,
  type Liquid,
  type Operators,
  type Parser,
  type TagToken,
  type TopLevelToken,
  TypeGuards,
  defaultOperators,
  evalToken,
  isTruthy,
  toValueSync,
} from "liquidjs";
import type { TemplateContext } from "./template-context.ts";
import { TemplateError } from "./template-errors.ts";

/** A filter of the engine. */
export type Filter = (this: { readonly context: Context }, value: unknown, ...args: unknown[]) => unknown;

/** Filters that read a field of each item. Each has a variant `NAME_exp`, which takes a variable name and an expression. */
const FIELD_FILTERS = ["where", "reject", "find", "find_index", "has", "group_by"];

/** Makes `default` keep `false`, `for … else` accept a missing list, and `where` and its relatives accept items without the field. */
export function handleMissingValues(engine: Liquid): void {
  const fallback = engine.filters["default"] as Filter;
  engine.registerFilter("default", function (value: unknown, replacement: unknown, ...options: unknown[]) {
    // The last of two equal options counts, so a template can still ask for `allow_false: false`.
    return fallback.call(this, value, replacement, ["allow_false", true], ...options);
  });
  engine.registerTag("for", ForElseTag);
  for (const name of FIELD_FILTERS) {
    const [byField, byExpression] = [engine.filters[name] as Filter, engine.filters[`${name}_exp`] as Filter];
    engine.registerFilter(name, function (list: unknown, ...args: unknown[]) {
      return byField.call({ ...this, context: derived(this.context, { strictVariables: false }) }, list, ...args);
    });
    engine.registerFilter(`${name}_exp`, function (list: unknown, item: unknown, ...args: unknown[]) {
      return byExpression.call({ ...this, context: withOptionalFields(this.context, item) }, list, item, ...args);
    });
  }
}

const COMPARES_MISSING = "a condition compares a missing value. Test for it first, as in {% if a and a < 10 %}, or assign it a default";
const COMPARES_SIZE =
  "a condition compares the size of an object that has no such field. To count its fields, assign the result of the filter size. " +
  "Otherwise test for the field first, as in {% if a.size and a.size > 10 %}";

/** A comparison whose result would be a guess. It is an error, unless `and` or `or` does not need it. */
class Undecided extends Drop {
  readonly #why: string;

  constructor(why: string) {
    super();
    this.#why = why;
  }

  override valueOf(): never {
    throw new TemplateError(this.#why);
  }
}

type Operator = (left: unknown, right: unknown, context: Context) => unknown;

const ORDERINGS = ["<", "<=", ">", ">="];

function comparison(name: string): Operator {
  return (left, right, context) => {
    const compare = (one: unknown, other: unknown): unknown => toValueSync((defaultOperators[name] as Operator)(one, other, context));
    const holds = compare(left, right);
    if (left !== null && right !== null) return holds;
    // In Liquid, `a.size > 0` asks whether an object has any fields. A missing operand was looked up just before its operator.
    const { fieldCount: count } = (context as TemplateContext).rendering;
    if (count !== undefined && typeof (left ?? right) === "number" && compare(left ?? count, right ?? count) !== holds)
      return new Undecided(COMPARES_SIZE);
    // The engine takes a missing value for 0.
    return holds === true && ORDERINGS.includes(name) ? new Undecided(COMPARES_MISSING) : holds;
  };
}

/** @param decisive the value of one side that decides the result */
function connective(decisive: boolean): Operator {
  return (left, right, context) => {
    if ([left, right].some((side) => !(side instanceof Undecided) && isTruthy(side, context) === decisive)) return decisive;
    return [left, right].find((side) => side instanceof Undecided) ?? !decisive;
  };
}

/** Liquid's operators, except that a missing value is not smaller or larger than another. */
export const OPERATORS = {
  ...defaultOperators,
  ...Object.fromEntries([...ORDERINGS, "==", "!="].map((name) => [name, comparison(name)])),
  and: connective(false),
  or: connective(true),
} as Operators;

/** A view of a context that shares its variables. */
const derived = (context: Context, changes: Partial<Context>): Context => Object.assign(Object.create(context) as Context, changes);

/** Only the fields of `item` may be missing: a comparison with a missing setting would select the wrong items. */
function withOptionalFields(context: Context, item: unknown): Context {
  /* oxlint-disable no-underscore-dangle -- the engine's names */
  return derived(context, { _get: (path) => context._getFromScope(context.getAll(), path, path[0] !== item) });
  /* oxlint-enable no-underscore-dangle */
}

/** A service without instances and a prefix without keys are missing, not empty. A loop with an `else` says what to write then. */
class ForElseTag extends ForTag {
  readonly #hasElse: boolean;

  constructor(token: TagToken, remaining: TopLevelToken[], liquid: Liquid, parser: Parser) {
    const following = [...remaining];
    super(token, remaining, liquid, parser);
    // An empty `else` leaves no templates. It is the token before `endfor`.
    const last = following[following.length - remaining.length - 2];
    this.#hasElse = this.elseTemplates.length > 0 || (TypeGuards.isTagToken(last) && last.name === "else");
  }

  override *render(context: Context, emitter: Emitter): ReturnType<ForTag["render"]> {
    const isMissing = this.#hasElse && ((yield evalToken(this.collection, context, true)) as unknown) === null;
    if (isMissing) yield this.liquid.renderer.renderTemplates(this.elseTemplates, context, emitter);
    else yield* super.render(context, emitter);
  }
}
