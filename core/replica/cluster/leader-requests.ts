/**
 * Carries API requests from a follower to the leader, and their replies back. Their content means nothing here: see
 * core/api/v1/framework/at-leader.ts. The calls are described in docs/formats/peer.md.
 */
import { errWaitCanceled } from "../../errors.ts";
import type { Index, NodeId } from "../../raft/types.ts";
import type { Leadership } from "./leadership.ts";
import type { CredentialCheck, RequestHandler } from "../member.ts";
import { FORWARD_REQUEST_MS_MAX } from "../limits.ts";

/** Identifies a keyspace. */
export interface KeyspaceLabel {
  /** Absent for the default store. */
  readonly namespace?: string;
  /** Differs after the namespace was deleted and created again. */
  readonly generation: number;
}

export interface LeaderRequestsOptions {
  readonly leadership: Leadership;
  /** undefined if this member does not serve the keyspace. */
  readonly handlerOf: (keyspace: KeyspaceLabel) => RequestHandler | undefined;
  readonly appliedIndex: () => Index;
  /** See `Proposals.untilApplied`. */
  readonly untilApplied: (index: Index) => Promise<void>;
}

interface RequestCall extends KeyspaceLabel {
  /** Unique among the pending requests of the sender. */
  readonly id: number;
  readonly content: unknown;
}

interface RequestAnswer {
  /** null if the request was declined. */
  readonly reply: unknown;
  /** What the leader had applied when it replied. */
  readonly index: Index;
}

const DECLINED: RequestAnswer = { reply: null, index: 0 };

/** Both ends of the forwarded requests of one member. */
export class LeaderRequests {
  readonly #options: LeaderRequestsOptions;
  /** The requests that this member handles for others, by sender and ID. */
  readonly #running = new Map<string, AbortController>();
  #lastId = 0;
  #answering = 0;

  constructor(options: LeaderRequestsOptions) {
    this.#options = options;
  }

  /** Number of requests that this member is handling for others. */
  get answering(): number {
    return this.#answering;
  }

  /** See `RequestForwarding.send`. */
  async send(
    keyspace: KeyspaceLabel,
    content: unknown,
    contentBytes: number,
    signal: AbortSignal,
    checkCredentials?: CredentialCheck,
  ): Promise<unknown> {
    const { leadership, untilApplied } = this.#options;
    const request: RequestCall = { ...keyspace, id: ++this.#lastId, content };
    // Otherwise an overloaded leader would spend its time on requests that no client waits for.
    const cancel = (): void => leadership.notify({ cancelRequest: request.id });
    signal.addEventListener("abort", cancel);
    try {
      const options = { contentBytes, signal, checkCredentials, timeoutMs: FORWARD_REQUEST_MS_MAX };
      const answer = await leadership.call({ request }, () => Promise.resolve(DECLINED), options);
      const { reply, index } = answer as RequestAnswer;
      if (!leadership.isStalled) await untilApplied(index);
      return reply ?? undefined;
    } catch (error) {
      cancel();
      throw error;
    } finally {
      signal.removeEventListener("abort", cancel);
    }
  }

  /** Handles the call `{ request }` of a follower. */
  async answer(from: NodeId, request: object): Promise<RequestAnswer> {
    const { id, content, ...keyspace } = request as RequestCall;
    const canceled = new AbortController();
    const key = `${from} ${id}`;
    this.#running.set(key, canceled);
    this.#answering++;
    try {
      const reply = await this.#options.handlerOf(keyspace)?.(content, canceled.signal);
      return { reply: reply ?? null, index: this.#options.appliedIndex() };
    } finally {
      this.#answering--;
      this.#running.delete(key);
    }
  }

  /** Handles the call `{ cancelRequest }` of a follower. */
  cancel(from: NodeId, id: number): true {
    this.#running.get(`${from} ${id}`)?.abort(errWaitCanceled());
    return true;
  }
}
