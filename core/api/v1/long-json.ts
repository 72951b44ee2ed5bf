/** JSON with lists that take long to convert and to encode: it is done in slices, with pauses in between. */
import type { Bytes } from "../../bytes/bytes.ts";
import { utf8Encode } from "../../bytes/utf8.ts";
import type { Steps } from "../../store/command.ts";
import type { ApiReply, ApiRequest } from "../exchange.ts";
import { hasLeft } from "../read-turns.ts";
import { type HeldContent, SlicedReply } from "../sliced-reply.ts";
import { json } from "./reply.ts";
import type { V1Services } from "./services.ts";

/** Up to this length, a list is encoded at once. */
const LONG = 1_000;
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

const hasLong = (value: unknown): value is object =>
  value instanceof LazyList ? value.isLong : typeof value === "object" && value !== null && Object.values(value).some(hasLong);

function* partsOf(value: unknown): Generator<string, void, void> {
  if (!hasLong(value)) return yield JSON.stringify(value);
  if (value instanceof LazyList) return yield* value.slices();
  const isArray = Array.isArray(value);
  let lead = isArray ? "[" : "{";
  for (const [name, part] of Object.entries(value)) {
    if (part === undefined) continue;
    yield isArray ? lead : `${lead}${JSON.stringify(name)}:`;
    yield* partsOf(part);
    lead = ",";
  }
  yield isArray ? "]" : "}";
}

/** Encodes a value. If there is a long `LazyList` in it, the text may have several pieces. */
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
): Promise<ApiReply> {
  const { pause, after, replyMemory } = services;
  const prepare = function* (): Steps {
    yield* content.prepare?.() ?? [];
  };
  const reply = new SlicedReply({ prepare, release: () => {} }, { pause, every: after, replyMemory });
  await reply.prepare(() => !hasLeft(request));
  const head = json(200, null, revision);
  const encoded = function* (): Generator<Bytes, void, void> {
    for (const piece of jsonPieces(content.value())) yield utf8Encode(piece);
    yield utf8Encode("\n");
  };
  if (request.method !== "HEAD") return { ...head, body: reply.pieces(encoded()) };
  let body = "";
  for await (const piece of reply.pieces(encoded())) body += piece; // for its length
  return { ...head, body: body as Bytes };
}
