/** What the search for problems depends on. It reads the state of the runners, so it needs their services too. `V1Services` implements it. */
import type { JobProblem } from "../leader/runner-problems.ts";
import type { LeaderServices } from "../leader/services.ts";
import type { SeenFacts } from "../replica/cluster/member-facts.ts";
import type { Member } from "../replica/member.ts";

export interface HealthServices extends LeaderServices {
  /** The state of all stores, without starting their services. Only the default store of a cluster has it. */
  readonly namespaceStores?: (() => readonly { readonly name: string; readonly store: Member["store"] }[]) | undefined;
  /** See `Jobs.problems`. */
  readonly jobProblems?: (() => readonly JobProblem[]) | undefined;
  /** Requests a member's status. Resolves to undefined if it does not or cannot respond. Absent in a single-member store. */
  readonly factsOf?: ((memberId: string) => Promise<SeenFacts | undefined>) | undefined;
  readonly namespaceServices?: (() => readonly HealthServices[]) | undefined;
}
