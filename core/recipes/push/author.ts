/** Whose rights a target or a subscription runs with. The server sets these fields on every write (core/access/schedule-author.ts). */

/** The limits of the scoped token, or of the rule for a platform identity, with which something was declared. */
export interface AuthorScope {
  /** The entries of each block: see core/tokens/scope.ts. */
  readonly allow: readonly (readonly string[])[];
  /** ID of the token, by which it is revoked. */
  readonly id?: string | undefined;
  /** ID of the key that signed it. */
  readonly kid?: string | undefined;
  /** Set for a derived token: see `derivationOf` in core/tokens/scoped-token.ts. */
  readonly derivation?: string | undefined;
  /** When it stops, in seconds since 1970. Releases before 0.4 stored the token's expiry here: see author-runner.ts. */
  readonly exp?: number | undefined;
  /** Outlasts the token's entry in the revocation list. */
  readonly revoked?: true | undefined;
}

export interface Author {
  /** Name of the user. Missing if authentication was off. */
  readonly by?: string | undefined;
  readonly token?: AuthorScope | undefined;
}

export function isSameAuthor(a: Author, b: Author): boolean {
  return a.by === b.by && JSON.stringify(a.token) === JSON.stringify(b.token);
}
