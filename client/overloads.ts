/**
 * Types for an overload that only improves error messages. If no overload accepts a call, the compiler reports why the last one refuses it,
 * which is often not the one that was meant: it then blames a correct option.
 *
 * So such a function ends with an overload that infers `Given` from one argument, and takes the parameters of the overload that was meant.
 * It accepts no call that the others refuse. `Parameters` and mocks also use the last overload, but with `Given` unknown, so for them it
 * has to equal the one before it. It has more type parameters than the others, so that explicit type arguments never select it.
 */

/** `Then` if the argument matches `Pattern`. `Else` if it does not, or if there is no argument to infer from. */
export type IfGiven<Given, Pattern, Then, Else> = unknown extends Given ? Else : [Given] extends [Pattern] ? Then : Else;

/** Like `IfGiven`, for the parameter from which `Given` is inferred. The compiler infers only to a type that occurs in a branch. */
export type GivenAs<Given, Pattern, Then, Else> = [Given] extends [never] ? Given : IfGiven<Given, Pattern, Then, Else>;

/** Matches options, but no function or codec in their place. */
export type PlainOptions = object & { readonly call?: never; readonly decode?: never };
