/** Adjusts the published type declarations of the client for compatibility. */

/**
 * Makes classes structural types. TypeScript compares a class with private or protected members by its declaration, so a client from
 * `quorate/testing` would not be a `Client` of `quorate-client`. At run time they are interchangeable, because an object only accesses its
 * own private members.
 */
export function withStructuralClasses(declarations: string): string {
  return declarations.replace(/^[ \t]+#private;\n/gm, "").replace(/^([ \t]+)protected /gm, "$1");
}
