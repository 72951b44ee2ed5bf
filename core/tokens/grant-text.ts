/** Spells grants as a user types them. It has no imports, because the client's bundle includes it. */

const percentEncoded = (char: string): string => `%${char.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`;

/** The name of a recipe in a grant. */
export const spellName = (name: string): string => name.replace(/[%*/]|[^ -\uffff]/g, percentEncoded);

/** A key or prefix in a grant. @param key a byte string */
export const spellKey = (key: string): string => key.replace(/[^ -~]|[%*]/g, percentEncoded);

/** The grant of one verb on one recipe, such as `queues:mail:put`. */
export const recipeGrant = (kind: string, name: string, verb: string): string => `${kind}:${spellName(name)}:${verb}`;
