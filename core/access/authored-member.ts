/** Wraps a member to attach the client as the author of each command: see core/store/author.ts. */
import { type Bytes, EMPTY } from "../bytes/bytes.ts";
import type { Member, ProposalAttributes } from "../replica/member.ts";
import { formatAuthor } from "../store/author.ts";
import type { Applied, CommandBody, ResultOf } from "../store/command.ts";
import type { Credentials } from "./credentials.ts";
import { type Caller, authorName } from "./caller.ts";
import { ForwardingMember } from "../replica/forwarding.ts";

/** The same member and permissions without an author. */
export const withoutAuthor = (member: Member): Member => (member instanceof AuthoredMember ? member.of : member);

export class AuthoredMember extends ForwardingMember {
  readonly of: Member;
  readonly #request: Credentials;
  readonly #caller: Caller;
  /** Computed lazily, because most requests only read. */
  #author: Bytes | null = null;

  constructor(member: Member, request: Credentials, caller: Caller) {
    super(member);
    this.of = member;
    this.#request = request;
    this.#caller = caller;
  }

  override propose<B extends CommandBody>(body: B, attributes?: ProposalAttributes): Promise<Applied<ResultOf<B["kind"]>>> {
    const author = attributes?.isShared === true ? authorOf({}, this.#caller) : (this.#author ??= authorOf(this.#request, this.#caller));
    return this.inner.propose(body, author === EMPTY ? attributes : { ...attributes, author });
  }
}

/** The last author of each connection, by address and port. A connection usually sends many commands with the same credentials. */
const lastAuthors = new Map<string, { readonly user: string | null; readonly token: string; readonly author: Bytes }>();
const LAST_AUTHORS_MAX = 1_000;

function authorOf({ source }: Pick<Credentials, "source">, caller: Caller): Bytes {
  const { from = "", requestId: request = "" } = source ?? {};
  const user = authorName(caller);
  const token = caller.identity?.subject ?? caller.tokenId ?? "";
  const last = request === "" ? lastAuthors.get(from) : undefined;
  if (last !== undefined && last.user === user && last.token === token) return last.author;
  const author = formatAuthor({ user: user ?? "", token, address: addressOf(from), request });
  if (request === "") {
    if (lastAuthors.size >= LAST_AUTHORS_MAX) lastAuthors.clear();
    lastAuthors.set(from, { user, token, author });
  }
  return author;
}

/** The address of an author, which has no port. */
export function addressOf(from: string): string {
  return from.replace(/:\d+$/, "").replace(/^\[(.*)\]$/, "$1");
}
