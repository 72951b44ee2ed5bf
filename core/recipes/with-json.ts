/** Lets `JSON.stringify` write results that contain 64-bit numbers, which it refuses otherwise. They become text, as in `Hold.toJSON`. */

function toJSON(this: object): object {
  return Object.fromEntries(Object.entries(this).map(([field, value]) => [field, typeof value === "bigint" ? value.toString() : value]));
}

/** A 64-bit number as JSON that every program reads exactly: text if it is above 2^53. */
export function jsonNumber(value: bigint): number | string {
  return Number.isSafeInteger(Number(value)) ? Number(value) : value.toString();
}

/** Adds a non-enumerable `toJSON` to a result. */
export function withJson<T extends object>(result: T): T {
  return Object.defineProperty(result, "toJSON", { value: toJSON });
}
