/** What a scoped token allows: the entries of all its blocks (entry.ts), and the times and requests for which it is valid. */
import type { KeyRange } from "../store/command.ts";
import { type Entry, commonOf, entryPermits, parseEntry, readableRangesOf } from "./entry.ts";
import type { AllowedRequest, VerifiedToken } from "./scoped-token.ts";
import type { Need } from "./verbs.ts";

export { type Change, type Need, TOKEN_VERBS } from "./verbs.ts";

/** Memory used by an entry, excluding its name. */
const ENTRY_BYTES = 500;

export class Scope {
  /** The entries of each restriction. Tokens with equal entries have the same permissions. */
  readonly entries: readonly (readonly string[])[];
  /** Equal for scopes with the same entries and expiry. */
  readonly fingerprint: string;
  readonly #blocks: readonly (readonly Entry[])[];
  readonly #requests: readonly AllowedRequest[];
  readonly #notBefore: number;
  readonly #expires: number;

  /** @throws QuorateError badField for an unknown entry, because guessing what it allows would be unsafe */
  constructor({ restrictions }: Pick<VerifiedToken, "restrictions">) {
    this.entries = restrictions.flatMap(({ allow }) => (allow === undefined ? [] : [allow]));
    this.#blocks = restrictions.flatMap(({ allow }) => (allow === undefined ? [] : [allow.map(parseEntry)]));
    this.#requests = restrictions.flatMap(({ act }) => act ?? []);
    this.#notBefore = Math.max(0, ...restrictions.map(({ nbf }) => nbf ?? 0));
    this.#expires = Math.min(Infinity, ...restrictions.map(({ exp }) => exp ?? Infinity));
    this.fingerprint = JSON.stringify([this.entries, this.#expires]);
  }

  /** Approximate memory use, excluding the names. */
  get bytes(): number {
    return ENTRY_BYTES * this.#blocks.flat().length + this.fingerprint.length;
  }

  /** In seconds since 1970; Infinity if it does not expire. */
  get expires(): number {
    return this.#expires;
  }

  /** @param wallMs milliseconds since 1970 */
  isInTime(wallMs: number): boolean {
    return wallMs >= this.#notBefore * 1000 && wallMs < this.#expires * 1000;
  }

  /** Whether the token is valid for this request. @param request undefined if requests cannot be distinguished by method and path */
  allowsAct(request: AllowedRequest | undefined): boolean {
    return this.#requests.every((one) => request !== undefined && one.method === request.method && one.path === request.path);
  }

  /** Whether the token is valid for a single request, as in a presigned link. */
  get isForOneRequest(): boolean {
    return this.#requests.length > 0;
  }

  /** Whether every block allows the access to all keys of the range. */
  permits(need: Need, range: KeyRange): boolean {
    const common = commonOf(range);
    return this.#blocks.every((entries) => entries.some((entry) => entryPermits(entry, need, common)));
  }

  /** Whether every block has an entry that passes a test. */
  hasInEachBlock(test: (entry: Entry) => boolean): boolean {
    return this.#blocks.every((entries) => entries.some(test));
  }

  /** For each block, the ranges that it allows to read. */
  readableRanges(): KeyRange[][] {
    return this.#blocks.map((entries) => entries.flatMap(readableRangesOf));
  }
}

/** Checks the entries of `allow`. @throws QuorateError badField */
export function checkEntries(allow: readonly string[]): void {
  for (const entry of allow) parseEntry(entry);
}
