/** JSON with lists that take long to convert and to encode: it is done in slices, with pauses in between. */
import type { Bytes } from "../../bytes/bytes.ts";
import { utf8Encode } from "../../bytes/utf8.ts";
import type { Steps } from "../../store/command.ts";
import type { ApiReply, ApiRequest } from "../exchange.ts";
import { hasLeft, inTurn } from "../read-turns.ts";
import { type HeldContent, SlicedReply } from "../sliced-reply.ts";
import { json } from "./reply.ts";
import type { V1Services } from "./services.ts";

/** Up to this length, a list is encoded at once. */
const LONG = 1_000;
/** The same for the numbers, texts and objects in any other value. They take a few milliseconds. */
const PARTS_AT_ONCE = 20_000;
/** A reply with no more never waits for its turn. */
const FEW_PARTS = 500;
/** Length of the text of a slice. */
const SLICE_CHARS = 64 * 1024;

/** A list whose elements are converted only when they are encoded. `JSON.stringify` accepts it like any other list. */
export class LazyList<T> {
  readonly #items: Iterable<T>;
  readonly #convert: (item: T) => unknown;

  /** @param items anything but an array counts as long, because it has to be read first */
  constructor(items: Iterable<T>, convert: (item: T) => unknown) {
    this.#items = items;
    this.#convert = convert;
  }

  get isLong(): boolean {
    return !Array.isArray(this.#items) || this.#items.length > LONG;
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

/** A map that is encoded as an object. Making an object with many properties would take long. */
export class JsonMap<T> extends Map<string, T> {
  toJSON(): Record<string, T> {
    return Object.fromEntries(this);
  }
}

/** Subtracts the parts of a value from `room`, and stops as soon as the result is negative. */
function roomAfter(room: number, value: unknown): number {
  // A text cannot be split. Only several long ones are worth it.
  if (typeof value === "string") return room - 1 - Math.min(value.length >> 6, PARTS_AT_ONCE / 2);
  if (typeof value !== "object" || value === null) return room - 1;
  if (value instanceof LazyList) return value.isLong ? -1 : room - 1;
  const parts =
    value instanceof JsonMap
      ? value.values()
      : Array.isArray(value)
        ? value
        : "toJSON" in value && typeof value.toJSON === "function"
          ? []
          : Object.values(value);
  let left = room - 1;
  for (const part of parts) if ((left = roomAfter(left, part)) < 0) break;
  return left;
}

const isLong = (value: unknown): value is object => roomAfter(PARTS_AT_ONCE, value) < 0;

function* partsOf(value: unknown): Generator<string, void, void> {
  if (!isLong(value)) return yield JSON.stringify(value ?? null);
  if (value instanceof LazyList) return yield* value.slices();
  const isArray = Array.isArray(value);
  let lead = "";
  yield isArray ? "[" : "{";
  for (const [name, part] of isArray || value instanceof JsonMap ? value.entries() : Object.entries(value)) {
    if (part === undefined && !isArray) continue;
    yield isArray ? lead : `${lead}${JSON.stringify(name)}:`;
    yield* partsOf(part);
    lead = ",";
  }
  yield isArray ? "]" : "}";
}

/** Encodes a value. If it is long, the text may have several pieces. */
export function* jsonPieces(value: unknown): Generator<string, void, void> {
  let text = "";
  for (const part of partsOf(value)) {
    if (text.length >= SLICE_CHARS) {
      yield text;
      text = "";
    }
    text += part;
  }
  yield text;
}

/** A value that is made in steps. */
export interface LongValue extends Partial<Pick<HeldContent, "prepare">> {
  /** Called after `prepare`. */
  value(): unknown;
}

/** Like `json` with status 200, but the reply is made in slices, as fast as the client reads. @throws QuorateError those of `SlicedReply` */
export async function longJson(
  { request, services }: { readonly request: ApiRequest; readonly services: V1Services },
  content: LongValue,
  revision?: number,
  headers?: ApiReply["headers"],
): Promise<ApiReply> {
  const { pause, after, replyMemory } = services;
  const prepare = function* (): Steps {
    yield* content.prepare?.() ?? [];
  };
  const reply = new SlicedReply({ prepare, release: () => {} }, { pause, every: after, replyMemory });
  await reply.prepare(() => !hasLeft(request));
  const head = json(200, null, revision, headers);
  const encoded = function* (): Generator<Bytes, void, void> {
    for (const piece of jsonPieces(content.value())) yield utf8Encode(piece);
    yield utf8Encode("\n");
  };
  if (request.method !== "HEAD") return { ...head, body: reply.pieces(encoded()) };
  let body = "";
  for await (const piece of reply.pieces(encoded())) body += piece; // for its length
  return { ...head, body: body as Bytes };
}

/** Like `json` with status 200, for a value of any size. */
export function anyJson(
  call: Parameters<typeof longJson>[0],
  value: unknown,
  revision?: number,
  headers?: ApiReply["headers"],
): ApiReply | Promise<ApiReply> {
  if (isLong(value)) return longJson(call, { value: () => value }, revision, headers);
  const read = (): ApiReply => json(200, value, revision, headers);
  return inTurn(call.services.turns, { read, isLight: () => roomAfter(FEW_PARTS, value) >= 0, bytesOf: () => 0, asker: call.request });
}
