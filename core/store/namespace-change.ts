/** Changes of namespaces, as stored in the log. */
import type { NamespaceLimits } from "./namespace-limits.ts";

/** A change by an administrator. */
export type NamespaceChange =
  | {
      /** `put` creates the namespace if necessary. `create` requires that it does not exist, and `update` that it does. */
      readonly op: "put" | "create" | "update";
      readonly name: string;
      /** Those that are left out stay as they are. */
      readonly limits: Partial<NamespaceLimits>;
      /** The lowest revision at which a new namespace may begin. */
      readonly minRevision?: number;
    }
  | { readonly op: "delete"; readonly name: string };
