/** Wraps a member so that what a client changes through it says who has sent it: see core/store/author.ts. */
import { type Bytes, EMPTY } from "../../bytes/bytes.ts";
import type { Member, ProposalAttributes } from "../../replica/member.ts";
import { formatAuthor } from "../../store/author.ts";
import type { Applied, CommandBody, ResultOf } from "../../store/command.ts";
import { AUTHOR_RULES } from "../../store/state-machine-version.ts";
import type { Credentials } from "../http/exchange.ts";
import type { Caller } from "./caller.ts";
import { ForwardingMember } from "../../replica/forwarding.ts";

/** The same member, with the same rights, for work that is done for several clients together. */
export const withoutAuthor = (member: Member): Member => (member instanceof AuthoredMember ? member.of : member);

export class AuthoredMember extends ForwardingMember {
  readonly of: Member;
  readonly #request: Credentials;
  readonly #caller: Caller;
  /** Made when it is needed, because most requests only read. */
  #author: Bytes | null = null;

  constructor(member: Member, request: Credentials, caller: Caller) {
    super(member);
    this.of = member;
    this.#request = request;
    this.#caller = caller;
  }

  override propose<B extends CommandBody>(body: B, attributes?: ProposalAttributes): Promise<Applied<ResultOf<B["kind"]>>> {
    if (this.store.rules < AUTHOR_RULES) return super.propose(body, attributes); // it would be dropped
    const author = (this.#author ??= authorOf(this.#request, this.#caller));
    return super.propose(body, author === EMPTY ? attributes : { ...attributes, author });
  }
}

/** Authors of whom only the connection is known, by its address and port. Each connection usually sends many commands. */
const strangers = new Map<string, Bytes>();
const STRANGERS_MAX = 1_000;

function authorOf({ source }: Credentials, { user, tokenId, identity }: Caller): Bytes {
  const { from = "", requestId: request = "" } = source ?? {};
  const token = identity?.subject ?? tokenId ?? "";
  const isStranger = !user && token === "" && request === "";
  const known = isStranger ? strangers.get(from) : undefined;
  if (known !== undefined) return known;
  const address = from.replace(/:\d+$/, "").replace(/^\[(.*)\]$/, "$1");
  const author = formatAuthor({ user: user ?? "", token, address, request });
  if (isStranger) {
    if (strangers.size >= STRANGERS_MAX) strangers.clear();
    strangers.set(from, author);
  }
  return author;
}
