/**
 * Trace events for every state transition, for replay in a viewer and for validation against a specification. Each event is a plain object,
 * which a host can write as a line of JSON. The order of events and fields depends only on the inputs of the node.
 */
import type { Index, NodeId, Term, Role } from "./types.ts";

export type TraceEvent = { readonly node: NodeId; readonly term: Term } & (
  | { readonly event: "role"; readonly role: Role; readonly leader: NodeId | null }
  | { readonly event: "campaign"; readonly transfer: boolean; readonly pre: boolean }
  | { readonly event: "vote"; readonly to: NodeId; readonly granted: boolean; readonly pre: boolean }
  | { readonly event: "append"; readonly first: Index; readonly last: Index }
  | { readonly event: "truncate"; readonly from: Index }
  | { readonly event: "commit"; readonly index: Index }
  | { readonly event: "config"; readonly index: Index; readonly voters: readonly NodeId[]; readonly outgoing: readonly NodeId[] }
  | { readonly event: "progress"; readonly peer: NodeId; readonly state: string; readonly match: Index; readonly next: Index }
  | { readonly event: "offer"; readonly to: NodeId; readonly index: Index; readonly id: string }
  | { readonly event: "install"; readonly index: Index; readonly id: string; readonly ok: boolean }
  | { readonly event: "transfer"; readonly to: NodeId | null }
  | { readonly event: "amnesia"; readonly of: NodeId }
  | { readonly event: "regained"; readonly index: Index }
  | { readonly event: "dropped"; readonly from: NodeId; readonly kind: string; readonly why: string }
);
