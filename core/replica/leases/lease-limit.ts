/** Enforces the lease limit of the cluster or of one namespace on the leader. Data is refused first, so that coordination keeps working. */
import { QuorateError, errTooManyLeases } from "../../errors.ts";
import type { Index, Term } from "../../raft/types.ts";
import { SHARED_LEASES_RESERVE, type StoreWithLeases, dataLeasesMax, leaseUsage } from "../../store/lease/lease-capacity.ts";
import type { LeaseDemand } from "./lease-demand.ts";

export interface LeaseLimitOptions {
  /** Whose limit this is, as errors name it. */
  readonly owner: "the cluster" | "this namespace";
  /** null if there is no limit. */
  readonly max: () => number | null;
  /** The stores that share the limit. */
  readonly stores: () => readonly StoreWithLeases[];
  readonly appliedIndex: () => Index;
  readonly leaderTerm: () => Term | null;
}

/** Leases of a proposed command. */
interface PendingGrant {
  readonly index: Index;
  readonly purpose: LeaseDemand["purpose"] | "replacement";
  readonly count: number;
}

/** One limit, with the grants that it has admitted and that are not applied yet. */
export class LeaseLimit {
  readonly #options: LeaseLimitOptions;
  /** In the order of the log. All were proposed in `#term`. */
  readonly #pending: PendingGrant[] = [];
  readonly #pendingCounts: Record<PendingGrant["purpose"], number> = { coordination: 0, data: 0, shared: 0, replacement: 0 };
  #term: Term | null = null;

  constructor(options: LeaseLimitOptions) {
    this.#options = options;
  }

  /** The number of leases that count against the limit. */
  get used(): number {
    return leaseUsage(this.#options.stores()).counted;
  }

  /** @returns undefined if the leases fit */
  refusalOf({ purpose, count, countAdded }: LeaseDemand): QuorateError | undefined {
    const max = this.#options.max();
    if (max === null) return undefined;
    this.#forgetSettled();
    const pending = this.#pendingCounts;
    const allowed = purpose === "data" ? dataLeasesMax(max) : max;
    if (this.#fitsInAnyCase(count, allowed)) return undefined;
    const { counted, reserved } = leaseUsage(this.#options.stores());
    const needed = countAdded?.() ?? count;
    // A replacement adds a lease after all if another write deletes its key or uses the old lease first. So the whole limit still applies
    // to it, and new data leaves room for it.
    if (needed === 0 && counted <= max) return undefined;
    const uncertain = purpose === "data" ? pending.replacement : 0;
    const added = pending.coordination + pending.data + uncertain + needed;
    const unusedReserve = purpose === "shared" ? SHARED_LEASES_RESERVE - reserved - pending.shared : 0;
    if (counted + added <= allowed + unusedReserve) return undefined;
    return this.#errorFor(allowed, max);
  }

  /** Records a proposed command, so that a burst of grants cannot exceed the limit. */
  proposed(index: Index, { purpose, count, countAdded }: LeaseDemand): void {
    const max = this.#options.max();
    if (max === null) return;
    this.#forgetSettled();
    const needsExactCount = countAdded !== undefined && !this.#fitsInAnyCase(count, dataLeasesMax(max));
    const added = needsExactCount ? countAdded() : count;
    this.#addPending({ index, purpose, count: added });
    if (added < count) this.#addPending({ index, purpose: "replacement", count: count - added });
  }

  #addPending(grant: PendingGrant): void {
    this.#pending.push(grant);
    this.#pendingCounts[grant.purpose] += grant.count;
  }

  /** A cheap check. The exact numbers take reads of the stores, and matter only near the limit. */
  #fitsInAnyCase(count: number, allowed: number): boolean {
    const { coordination, data, replacement } = this.#pendingCounts;
    const existing = this.#options.stores().reduce((sum, { leaseTable }) => sum + leaseTable.size, 0);
    return existing + coordination + data + replacement + count <= allowed;
  }

  /** Forgets entries that are applied, and those of an earlier term, which another leader may have replaced. */
  #forgetSettled(): void {
    const term = this.#options.leaderTerm();
    const settledIndex = term === this.#term ? this.#options.appliedIndex() : Infinity;
    this.#term = term;
    while (this.#pending.length > 0 && this.#pending[0]!.index <= settledIndex) {
      const { purpose, count } = this.#pending.shift()!;
      this.#pendingCounts[purpose] -= count;
    }
  }

  #errorFor(allowed: number, max: number): QuorateError {
    const { owner } = this.#options;
    const error = errTooManyLeases();
    const explained = (cause: string): QuorateError => new QuorateError(error.code, error.reason, `${error.message}: ${cause}`);
    if (allowed === max) return owner === "the cluster" ? error : explained(`${owner} allows ${max}`);
    return explained(
      `keys with a TTL and leases of over an hour are refused beyond ${allowed} of the ${max} leases that ${owner} allows, ` +
        "to keep the rest for locks and services. Each such key has its own lease: shorten the TTLs, delete keys or raise the limit",
    );
  }
}
