/**
 * Where a template may use a value that is missing. The engine runs with `strictVariables`, so that a file is never written with a gap.
 * That also fails constructs whose purpose is to handle absence, and misses what passes through `assign`. Both are corrected here.
 */
import {
  AssignTag,
  CaseTag,
  type Context,
  type Emitter,
  ForTag,
  IfTag,
  type Liquid,
  type Operators,
  type Parser,
  type TagToken,
  type TopLevelToken,
  TypeGuards,
  UnlessTag,
  type Value,
  defaultOperators,
  evalToken,
  isTruthy,
  toValueSync,
} from "liquidjs";
import type { TemplateContext } from "./template-context.ts";
import { TemplateError } from "./template-errors.ts";
import { Missing, Undecided, isMissing, missingAsNull } from "./unknown-values.ts";

/** A filter of the engine. */
export type Filter = (this: { readonly context: Context }, value: unknown, ...args: unknown[]) => unknown;

/** Filters that read a field of each item. Each has a variant `NAME_exp`, which takes a variable name and an expression. */
const FIELD_FILTERS = ["where", "reject", "find", "find_index", "has", "group_by"];

/**
 * Makes `default` keep `false`, `for … else` accept a missing list, conditions accept an assigned value that is missing, and `where` and its
 * relatives accept items without the field.
 */
export function handleMissingValues(engine: Liquid): void {
  const fallback = engine.filters["default"] as Filter;
  engine.registerFilter("default", function (value: unknown, replacement: unknown, ...options: unknown[]) {
    // The last of two equal options counts, so a template can still ask for `allow_false: false`.
    return fallback.call(this, missingAsNull(value), replacement, ["allow_false", true], ...options);
  });
  engine.registerTag("for", ForElseTag);
  engine.registerTag("assign", AssignMissingTag);
  engine.registerTag("if", conditionTag(IfTag));
  engine.registerTag("unless", conditionTag(UnlessTag));
  engine.registerTag("case", CaseMissingTag);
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

const COMPARES_MISSING =
  "a condition compares a missing value. Say what it counts as, with {% assign a = a | default: 0 %} before the condition";
const COMPARES_SIZE =
  "a condition compares the size of an object that has no such field. To count its fields, assign the result of the filter size. " +
  "Otherwise test for the field first, as in {% if a.size and a.size > 10 %}";

type Operator = (left: unknown, right: unknown, context: Context) => unknown;

const ORDERINGS = ["<", "<=", ">", ">="];

/** The number of fields, if an operand is the missing `size` of an object. One that was not assigned has just been looked up. */
function fieldCountOf(operand: unknown, context: Context): number | undefined {
  if (operand instanceof Missing) return operand.details.fieldCount;
  return operand === null ? (context as TemplateContext).rendering.fieldCount : undefined;
}

const asNothing = (value: unknown): unknown => (value instanceof Missing ? (value.details.nothing ?? null) : value);

function comparison(name: string): Operator {
  return (first, second, context) => {
    const compare = (one: unknown, other: unknown): unknown => toValueSync((defaultOperators[name] as Operator)(one, other, context));
    const [left, right] = [missingAsNull(first), missingAsNull(second)];
    const holds = compare(left, right);
    if (left !== null && right !== null) return holds;
    // In Liquid, `a.size > 0` asks whether an object has any fields.
    const count = fieldCountOf(first, context) ?? fieldCountOf(second, context);
    if (count !== undefined && typeof (left ?? right) === "number" && compare(left ?? count, right ?? count) !== holds)
      return new Undecided(COMPARES_SIZE);
    // The engine takes a missing value for 0.
    if (ORDERINGS.includes(name)) return holds === true ? new Undecided(COMPARES_MISSING) : holds;
    const holdsForNothing = compare(asNothing(first), asNothing(second));
    return name === "==" ? holds || holdsForNothing : holds && holdsForNothing;
  };
}

/** @param decisive the value of one side that decides the result */
function connective(decisive: boolean): Operator {
  return (left, right, context) => {
    const sides = [left, right].map(missingAsNull);
    if (sides.some((side) => !(side instanceof Undecided) && isTruthy(side, context) === decisive)) return decisive;
    return sides.find((side) => side instanceof Undecided) ?? !decisive;
  };
}

function acceptingMissing(name: "contains" | "not"): (...args: unknown[]) => unknown {
  return (...args) => (defaultOperators[name] as (...args: unknown[]) => unknown)(...args.map(missingAsNull));
}

/** Liquid's operators, except that a missing value is not smaller or larger than another. */
export const OPERATORS = {
  ...Object.fromEntries([...ORDERINGS, "==", "!="].map((name) => [name, comparison(name)])),
  contains: acceptingMissing("contains"),
  not: acceptingMissing("not"),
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
    const list: unknown = TypeGuards.isRangeToken(this.collection) ? [] : yield evalToken(this.collection, context, this.#hasElse);
    if (!isMissing(list)) yield* super.render(context, emitter);
    else if (this.#hasElse) yield this.liquid.renderer.renderTemplates(this.elseTemplates, context, emitter);
    else throw new TemplateError(list?.why ?? `${this.collection.getText()} is missing`);
  }
}

/** A missing value can be assigned, and is still missing afterwards. The engine would make it `nil`, which counts as empty or 0. */
class AssignMissingTag extends AssignTag {
  override *render(context: Context): Generator<unknown, void, unknown> {
    const [{ initial, filters }] = this.arguments() as Iterable<Value> as [Value];
    const [variable] = this.localScope();
    let value = yield initial.evaluate(context, true);
    if (value === null) {
      try {
        yield initial.evaluate(context, false); // succeeds for a stored `null`
      } catch {
        value = new Missing(`${initial.postfix[0]!.getText()} is missing`, { fieldCount: fieldCountOf(null, context) });
      }
    }
    for (const filter of filters) value = yield filter.render(value, context);
    (context.bottom() as Record<string, unknown>)[variable!.content] = value === undefined ? new Missing() : value;
  }
}

/** Passes the result of an expression through a function. */
function mapResult(expression: Value, map: (result: unknown, context: Context) => unknown): void {
  const evaluate = expression.value.bind(expression);
  expression.value = function* (context, lenient): Generator<unknown, unknown, unknown> {
    return map(yield evaluate(context, lenient), context);
  };
}

/** In `if` and `unless`, a missing value is false. */
function conditionTag(Base: typeof IfTag | typeof UnlessTag): typeof IfTag {
  return class extends (Base as typeof IfTag) {
    constructor(...args: ConstructorParameters<typeof IfTag>) {
      super(...args);
      for (const { value } of this.branches) mapResult(value, missingAsNull);
    }
  };
}

/** `case` compares as `==` does. */
class CaseMissingTag extends CaseTag {
  constructor(...args: ConstructorParameters<typeof CaseTag>) {
    super(...args);
    const numbers = this.branches.flatMap(({ values }) => values.filter(TypeGuards.isNumberToken).map(({ content }) => content));
    mapResult(this.value, (result, context) =>
      numbers.includes(fieldCountOf(result, context) ?? NaN) ? new Undecided(COMPARES_SIZE) : asNothing(result),
    );
  }
}
