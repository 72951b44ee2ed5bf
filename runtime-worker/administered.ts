/** What the administrative routes need from a Durable Object. */
import type { NamespaceMember } from "./namespace-member.ts";
import type { AuditRecord } from "../core/access/audited-member.ts";

/** The namespace to administer. */
export interface Administered {
  readonly member: NamespaceMember;
  readonly storage: DurableObjectStorage;
  /** Called before the state is replaced. From then on, this instance must not serve requests. */
  readonly onReplacing: () => void;
  /** Called when the new state is durable, or has failed to become so. A new instance has to take over. */
  readonly onReplaced: () => void;
  /** Called for each change, and for each copy of all data. */
  readonly audit: (done: AuditedOperation) => void;
}

/** An operation for the audit log. */
export type AuditedOperation = Pick<AuditRecord, "operation" | "subject" | "revision" | "error">;
