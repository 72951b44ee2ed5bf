/** Converts and encodes JSON with long lists in time slices, yielding in between. */
import type { Bytes } from "../../../bytes/bytes.ts";
import { utf8Encode } from "../../../bytes/utf8.ts";
import { hasCachedJson, stringify } from "../../../json/dense-values.ts";
import type { KeyList } from "../../../store/command.ts";
import { hasLazyList, mayBeLong } from "../../../store/long-result.ts";
import type { ApiReply, ApiRequest } from "../../http/exchange.ts";
import { hasLeft } from "../../../access/requester.ts";
import { type HeldContent, SlicedReply } from "../../sliced-reply.ts";
import { json } from "./reply.ts";
import type { V1Services } from "./services.ts";
import { scheduleRead } from "../../../local-store/scheduled-reads.ts";
import type { Steps } from "../../../flow/steps.ts";

/** Up to this length and size, a list is encoded in one step. */
const LONG = 1_000;
const LONG_BYTES = 512 * 1024;
/** See `Listing.isShort`. */
const FEW_ENTRIES = 64;
/** Characters per slice. */
export const SLICE_CHARS = 64 * 1024;

/** Approximate length of a number, or overhead of a string. */
const VALUE_CHARS = 8;

/** A list whose elements are converted only when they are encoded. `JSON.stringify` accepts it like any other list. */
export class LazyList<T> {
  #items: Iterable<T>;
  readonly #convert: (item: T) => unknown;
  readonly #bytesOf: (item: T) => number;

  /** @param items anything but an array counts as long, because it has to be read first @param bytesOf for items that can be large */
  constructor(items: Iterable<T>, convert: (item: T) => unknown, bytesOf: (item: T) => number = () => 0) {
    this.#items = items;
    this.#convert = convert;
    this.#bytesOf = bytesOf;
  }

  get isLong(): boolean {
    return this.#exceeds(LONG, LONG_BYTES);
  }

  /** Whether encoding it costs no more than an ordinary reply. */
  get isShort(): boolean {
    return !this.#exceeds(FEW_ENTRIES, SLICE_CHARS);
  }

  #exceeds(entries: number, bytes: number): boolean {
    const items = this.#items;
    return !Array.isArray(items) || items.length > entries || (items as T[]).reduce((sum, item) => sum + this.#bytesOf(item), 0) > bytes;
  }

  /** Releases the elements of a list that has been encoded but is still referenced. */
  drop(): void {
    this.#items = [];
  }

  toJSON(): unknown[] {
    return Array.from(this.#items, (item) => this.#convert(item));
  }

  /** The list as text. */
  *slices(): Generator<string, void, void> {
    let [text, lead] = ["[", ""];
    for (const item of this.#items) {
      text += lead + JSON.stringify(this.#convert(item));
      lead = ",";
      if (text.length < SLICE_CHARS) continue;
      yield text;
      text = "";
    }
    yield `${text}]`;
  }
}

/** A list that may be large in total, whose entries are short or contain long lists. `JSON.stringify` treats it as an array. */
export class InParts {
  readonly entries: readonly object[];

  constructor(entries: readonly object[]) {
    this.entries = entries;
  }

  toJSON(): readonly object[] {
    return this.entries;
  }
}

/** An entry of a `Listing` that is JSON already, on a single line. */
export class JsonText {
  readonly text: string;

  /** @param text must be valid JSON, in which a line can only end between two tokens */
  constructor(text: string) {
    this.text = text.replace(/[\r\n][\r\n\t ]*/g, "");
  }
}

/** A part of a `Listing` that was encoded for many readers. */
class EncodedPart {
  readonly chunks: readonly string[];

  constructor(chunks: readonly string[]) {
    this.chunks = chunks;
  }
}

const entryText = (entry: unknown): string => (entry instanceof JsonText ? entry.text : stringify(entry ?? null));

/**
 * A tree of arrays, plain objects and maps (encoded as objects) with very many leaf entries, each encoded in one step. Only `jsonChunks`
 * and `listJson` can encode it.
 */
export class Listing {
  #value: unknown;
  readonly #depth: number;

  /** @param depth the level of the entries. Anything deeper may be user data of any size and shape */
  constructor(value: unknown, depth: number) {
    this.#value = value;
    this.#depth = depth;
  }

  /** Releases a value that has been encoded but is still referenced. */
  drop(): void {
    this.#value = null;
  }

  /**
   * Encodes it in advance, for any number of readers.
   * @returns undefined if the text is longer than `charsMax`
   */
  *encode(charsMax: number): Steps<EncodedListing | undefined> {
    let chars = 0;
    const encodePart = function* (part: Listing): Steps<EncodedPart> {
      const chunks: string[] = [];
      for (const chunk of jsonChunks(part)) {
        chars += chunk.length;
        if (chars > charsMax) break;
        yield void chunks.push(chunk);
      }
      return new EncodedPart(chunks);
    };
    const value = this.#value as object;
    if (!Object.hasOwn(value, "revision")) {
      const whole = yield* encodePart(this);
      return chars > charsMax ? undefined : encodedListing(whole, chars);
    }
    const fields: Record<string, EncodedPart> = {};
    for (const [name, field] of Object.entries(value)) {
      if (field !== undefined) fields[name] = yield* encodePart(new Listing(field, this.#depth - 1));
    }
    return chars > charsMax ? undefined : encodedListing(fields, chars);
  }

  /** Whether it has so few entries that it costs no more than an ordinary reply. */
  get isShort(): boolean {
    let left = FEW_ENTRIES;
    const fits = (value: unknown, depth: number): boolean => {
      if (value instanceof EncodedPart) return value.chunks.length === 1;
      if (depth === 0 || typeof value !== "object" || value === null) return --left >= 0;
      for (const [, part] of entriesOf(value)) if (!fits(part, depth - 1)) return false;
      return true;
    };
    return fits(this.#value, this.#depth);
  }

  /** Whether its JSON fits in about one slice. The check costs no more than encoding one. */
  get isSmall(): boolean {
    let left = SLICE_CHARS;
    const fits = (value: unknown): boolean => {
      if (typeof value !== "object" || value === null)
        return (left -= typeof value === "string" ? value.length + VALUE_CHARS : VALUE_CHARS) >= 0;
      if (hasCachedJson(value)) return false;
      for (const [name, part] of entriesOf(value)) if (!fits(name) || !fits(part)) return false;
      return true;
    };
    return fits(this.#value);
  }

  /** The value as text. */
  *slices(value = this.#value, depth = this.#depth): Generator<string, void, void> {
    if (value instanceof EncodedPart) return yield* value.chunks;
    if (depth === 0 || typeof value !== "object" || value === null) return yield entryText(value);
    const isArray = Array.isArray(value);
    let [text, lead] = [isArray ? "[" : "{", ""];
    for (const [name, part] of entriesOf(value)) {
      if (part === undefined && !isArray) continue;
      text += isArray ? lead : `${lead}${JSON.stringify(name)}:`;
      lead = ",";
      if (depth === 1) text += entryText(part);
      if (depth === 1 && text.length < SLICE_CHARS) continue;
      yield text;
      text = "";
      if (depth > 1) yield* this.slices(part, depth - 1);
    }
    yield text + (isArray ? "]" : "}");
  }
}

/** The text of a `Listing`. */
export interface EncodedListing {
  readonly chars: number;
  /** Returns a copy for one reader. @param revision replaces the top-level field of that name, if there is one */
  asOf(revision: number): Listing;
}

/** Outside of `Listing.encode`, so that the closure does not retain the entries. */
function encodedListing(value: EncodedPart | Readonly<Record<string, EncodedPart>>, chars: number): EncodedListing {
  return { chars, asOf: (revision) => new Listing(value instanceof EncodedPart ? value : { ...value, revision }, 2) };
}

const entriesOf = (value: object): Iterable<readonly [unknown, unknown]> =>
  Array.isArray(value) || value instanceof Map ? value.entries() : Object.entries(value);

const hasLong = (value: unknown): value is object =>
  value instanceof Listing || value instanceof InParts
    ? true
    : value instanceof LazyList
      ? value.isLong
      : typeof value === "object" && value !== null && !hasCachedJson(value) && Object.values(value).some(hasLong);

const hasOnlyShortLists = (value: unknown): boolean =>
  [value, ...(Object.values(value ?? {}) as unknown[])].every((one) => !(one instanceof LazyList) || one.isShort);

/** Whether a value may encode to several chunks, or has a list that is not short. */
export const isLarge = (value: unknown): boolean =>
  value instanceof Listing ? !value.isSmall : hasLong(value) || (typeof value === "object" && !hasOnlyShortLists(value));

function* partsOf(value: unknown): Generator<string, void, void> {
  if (!hasLong(value)) return yield stringify(value);
  if (value instanceof LazyList || value instanceof Listing) return yield* value.slices();
  const whole = value instanceof InParts ? value.entries : value;
  const isArray = Array.isArray(whole);
  let lead = isArray ? "[" : "{";
  for (const [name, part] of Object.entries(whole)) {
    if (part === undefined) continue;
    yield isArray ? lead : `${lead}${JSON.stringify(name)}:`;
    yield* partsOf(part);
    lead = ",";
  }
  yield isArray ? (lead === "[" ? "[]" : "]") : "}";
}

/** Encodes a value. A long `LazyList` or a `Listing` in it may produce several chunks. */
export function* jsonChunks(value: unknown): Generator<string, void, void> {
  yield yield* jsonSteps(value);
}

/** Like `jsonChunks`, but the last chunk is the return value. */
export function* jsonSteps(value: unknown): Generator<string, string, void> {
  let text = "";
  for (const part of partsOf(value)) {
    // Joining would copy a long part while its source keeps the original, so a slow client would hold twice what its connection counts.
    const precedesLongPart = text !== "" && part.length >= 2 * SLICE_CHARS;
    if (text.length >= SLICE_CHARS || precedesLongPart) {
      yield text;
      text = "";
    }
    text += part;
  }
  return text;
}

/** Whether a reply with these keys needs `longJson`. In a batch, much smaller replies do, because they would all be in memory at once. */
export function needsSlices({ isSubrequest = false }: ApiRequest, lists: readonly KeyList[]): boolean {
  return mayBeLong(lists) || (isSubrequest && hasLazyList(lists));
}

/** A value that is computed incrementally. */
export interface LongValue extends Partial<Pick<HeldContent, "prepare">> {
  /** Called after `prepare`. */
  value(): unknown;
}

/** Like `json` with status 200, but encoded in slices, with backpressure. @throws QuorateError as `SlicedReply` */
export async function longJson(
  { request, services }: { readonly request: ApiRequest; readonly services: V1Services },
  content: LongValue,
  revision?: number,
  headers?: ApiReply["headers"],
): Promise<ApiReply> {
  const { scheduler, after, memoryLimits } = services;
  const prepare = function* (): Steps {
    yield* content.prepare?.() ?? [];
  };
  const reply = new SlicedReply({ isOfWrite: mayWrite(request), prepare, release: () => {} }, { scheduler, every: after, memoryLimits });
  await reply.prepare(() => !hasLeft(request), request.source);
  const head = json(200, null, revision, headers);
  const encoded = function* (): Generator<Bytes, void, void> {
    for (const chunk of jsonChunks(content.value())) yield utf8Encode(chunk);
    yield utf8Encode("\n");
  };
  if (request.method !== "HEAD") return { ...head, body: reply.chunks(encoded()) };
  let body = "";
  for await (const chunk of reply.chunks(encoded())) body += chunk; // for its length
  return { ...head, body: body as Bytes };
}

/** Like `json` with status 200, or like `longJson` if a list is long. @param value a `LazyList`, or an object with some as its fields */
export function lazyJson(
  call: Parameters<typeof longJson>[0],
  value: object,
  revision?: number,
  headers?: ApiReply["headers"],
): ApiReply | Promise<ApiReply> {
  if (hasLong(value)) return longJson(call, { value: () => value }, revision, headers);
  const isLight = (): boolean => hasOnlyShortLists(value);
  const read = (): ApiReply => json(200, value, revision, headers);
  return scheduleRead(call.services, { read, isLight, isOfWrite: mayWrite(call.request) });
}

/** Like `json` with status 200, or like `longJson` if the text turns out to be long. */
export async function listJson(
  call: Parameters<typeof longJson>[0],
  listing: Listing,
  revision?: number,
  headers?: ApiReply["headers"],
): Promise<ApiReply> {
  const read = (): string | undefined => {
    let text = "";
    for (const slice of listing.slices()) if ((text += slice).length >= SLICE_CHARS) return undefined;
    return text;
  };
  const [requester, isOfWrite] = [call.request, mayWrite(call.request)];
  const text = await scheduleRead(call.services, { read, isLight: () => listing.isShort, requester, isOfWrite });
  if (text === undefined) return longJson(call, { value: () => listing }, revision, headers);
  return { ...json(200, null, revision, headers), body: utf8Encode(`${text}\n`) };
}

const mayWrite = ({ method }: { readonly method: string }): boolean => method !== "GET" && method !== "HEAD";
