/** What related operations have in common. The groups themselves are in operations/operation-groups.ts. */
import type { UserMembers } from "../../../json/user-json.ts";
import type { Host, Store } from "../../../recipes/client-port.ts";

/** Related operations, and how the dispatcher treats their requests. */
export interface OperationGroup {
  /** The heading in the OpenAPI document. It has no other effect. */
  readonly tag: string;
  /**
   * Marks writes as built by a recipe of the server, which lets verbs such as `take` make them (core/tokens/verbs.ts). Set it only if a
   * caller cannot choose the keys and values freely.
   */
  readonly writesAsRecipe?: true;
  /**
   * How many operations a transaction may have, if that is more than the limit for clients. `"client"` keeps their limit.
   * Default: `RECIPE_OPS_MAX`.
   */
  readonly txnOpsMax?: number | "client";
  /** Refuses `Quorate-Guard`, which cannot cover work that does not consist of transactions. */
  readonly refusesGuard?: true;
  /** The members of a body that hold JSON of the user, whose numbers are stored as they were written. */
  readonly userMembers?: UserMembers;
  /** Wraps the store of `Call.context`, so that concurrent readers share the entries of lists. */
  readonly wrapStore?: (store: Store, host: Host) => Store;
}

/**
 * Maximum number of operations in a transaction of a recipe. The limit for clients protects against requests of any size, while a recipe
 * only writes as much as its request allows: three operations for each of a hundred messages.
 */
export const RECIPE_OPS_MAX = 512;
