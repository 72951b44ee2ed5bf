/** A leader election whose candidates publish typed values. */
import type { CallOptions, RecipeContext } from "../../core/recipes/client-port.ts";
import type { AcquireOptions, WaitOptions } from "../../core/recipes/locks/acquisition.ts";
import { type Candidate, type Candidature, type Leadership, electionState, observeElection } from "../../core/recipes/locks/election.ts";
import { withJson } from "../../core/recipes/with-json.ts";
import { campaign, queueForElection, releaseCandidature, resumeCampaign, transferElection } from "./election-operations.ts";
import { CallOrder } from "../operations/call-order.ts";
import { encodeNow, type Codec } from "../keys/values.ts";
import { type ValueSource, decodeValue, tryDecode, withValue } from "../keys/decode.ts";
import { refuseOptions, withoutOptions } from "../../core/recipes/unknown-options.ts";

/** A candidate with its decoded value. */
export interface ElectionCandidate<T> extends Omit<Candidate, "value"> {
  /** The value that the candidate has published, such as its address. Reading it throws if the codec cannot decode it. */
  value: T;
}

/** A leader election whose values have type `T`. */
export interface Election<T, In = T> {
  /** Waits until this client is the leader. @throws QuorateError `held` on timeout */
  campaign: (value: In, options?: AcquireOptions) => Promise<Leadership>;
  /** Like `campaign`, but returns a ticket on timeout. The candidate stays queued as long as its session is renewed. */
  join: (value: In, options?: AcquireOptions) => Promise<Leadership | Candidature>;
  /** Continues a candidature by its lease, and renews it. @throws QuorateError `sessionLost` if it no longer exists */
  resume: (lease: string, options?: WaitOptions) => Promise<Leadership | Candidature>;
  /** Resigns or stops campaigning, given only the lease. */
  release: (lease: string) => Promise<void>;
  /**
   * Makes the waiting candidate with this lease the leader. The current leader and all candidates ahead of the new one leave the wait
   * queue. Any that are still campaigning rejoin at its end.
   * @throws QuorateError `conflict` if no candidate has this lease, or the wait queue has changed
   */
  transfer: (lease: string) => Promise<void>;
  /** Changes the value that observers see. Fails with `sessionLost` if the leadership has ended. */
  proclaim: (leadership: Leadership, value: In) => Promise<void>;
  /** Reads the leader; null if there is none. @throws QuorateError `badValue` if its value cannot be decoded */
  leader: () => Promise<ElectionCandidate<T> | null>;
  /** Reads the leader and the waiting candidates, in order. */
  state: () => Promise<{ leader: ElectionCandidate<T> | null; line: ElectionCandidate<T>[]; revision: number }>;
  /** Yields the leader, now and after each change. Ends without an error when the signal fires. */
  observe: (options?: CallOptions | AbortSignal) => AsyncGenerator<{ leader: ElectionCandidate<T> | null; revision: number }, void, void>;
}

/** Creates an object for an election, without sending a request. */
export function electionOf<T, In>(context: RecipeContext, name: string, codec: Codec<T, In>): Election<T, In> {
  const encodings = new CallOrder(context.host); // an async codec may finish a later value first
  const sourceOf = ({ lease, key }: Candidate): ValueSource => ({
    what: `the candidate ${lease} of the election ${JSON.stringify(name)}`,
    details: { lease, key },
  });
  // A candidate with a bad value is not skipped, because an observer would keep following the former leader.
  const decode = async (candidate: Candidate): Promise<ElectionCandidate<T>> =>
    withJson(withValue(candidate, await tryDecode(codec, candidate.value, () => sourceOf(candidate))));
  return {
    campaign: async (value, options) => campaign(context, name, await codec.encode(value), options),
    join: async (value, options) => queueForElection(context, name, await codec.encode(value), options),
    resume: (lease, options) => resumeCampaign(context, name, lease, options),
    release: withoutOptions("election.release", (lease) => releaseCandidature(context, name, lease)),
    transfer: withoutOptions("election.transfer", (lease) => transferElection(context, name, lease)),
    async proclaim(leadership, value) {
      refuseOptions("election.proclaim", arguments[2]);
      const encoded = encodeNow(codec, value);
      await leadership.proclaim(await encodings.run(() => encoded));
    },
    async leader() {
      refuseOptions("election.leader", arguments[0]);
      const { leader } = await electionState(context, name);
      return leader && withJson({ ...leader, value: await decodeValue(codec, leader.value, () => sourceOf(leader)) });
    },
    async state() {
      refuseOptions("election.state", arguments[0]);
      const { leader, line, revision } = await electionState(context, name);
      return { leader: leader && (await decode(leader)), line: await Promise.all(line.map(decode)), revision };
    },
    async *observe(options) {
      for await (const { leader, revision } of observeElection(context, name, options)) {
        yield { leader: leader && (await decode(leader)), revision };
      }
    },
  };
}
