/**
 * Spans for the time between a request's route and the store, recorded by wrapping the member, the consensus and the log.
 *
 *     propose put                     the whole proposal
 *     ├─ queue                        until the log accepts the entry, while an earlier write is in progress
 *     ├─ write log                    until the entry is durable on this member
 *     ├─ commit                       until a majority has the entry (starts with `write log`)
 *     └─ apply                        the batch in which the entry is applied to the store
 *
 *     propose put                     on a follower
 *     ├─ ask leader
 *     │  └─ answer member             on the leader, with the four spans above
 *     └─ catch up                     until the entry is applied on the follower, too
 *
 * A linearizable read has the span `read barrier`. The trace context is sent to the leader along with the request (docs/formats/peer.md).
 * Members that do not support it ignore it.
 */
import { type Attributes, SpanKind } from "@opentelemetry/api";
import { operationOf } from "../../core/access/audited-member.ts";
import { overlay } from "../../core/overlay.ts";
import type { Index } from "../../core/raft/types.ts";
import type { Consensus, ConsensusHost } from "../../core/replica/consensus/consensus-port.ts";
import type { LogStorage } from "../../core/replica/log-storage-port.ts";
import type { Member } from "../../core/replica/member.ts";
import type { Applied } from "../../core/store/command.ts";
import type { ActiveSpan, Tracer } from "./tracer.ts";

/** A log entry that a traced request waits for. Times are from `performance.now`. */
interface Awaited {
  readonly active: ActiveSpan;
  readonly sinceMs: number;
  /** For entries proposed by this member: when the log accepted the entry, and when it was durable. */
  readonly log?: { takenMs: number; writtenMs: number };
}

/** Limit for a member that is far behind. Further entries are not traced. */
const AWAITED_MAX = 10_000;

export function tracedMember(member: Member, tracer: Tracer): Member {
  const propose: Member["propose"] = (body, attributes) => {
    const done = ({ revision, result }: Applied): { attributes: Attributes } => ({
      attributes: { "quorate.revision": revision, "quorate.operations": "responses" in result ? result.responses.length : 1 },
    });
    return tracer.span(`propose ${operationOf(body)}`, { done }, () => member.propose(body, attributes));
  };
  return overlay(member, { propose });
}

/** Wraps the consensus and the log of a member. */
export class TracedLog {
  readonly #tracer: Tracer;
  readonly #awaited = new Map<Index, Awaited>();
  #applied: Index = 0;

  constructor(tracer: Tracer) {
    this.#tracer = tracer;
  }

  storage(storage: LogStorage): LogStorage {
    return overlay(storage, {
      append: (batch, sync) => {
        const written = storage.append(batch, sync);
        if (this.#awaited.size === 0) return written;
        const taken = batch.entries.flatMap(({ index }) => this.#awaited.get(index)?.log ?? []);
        for (const log of taken) log.takenMs = performance.now();
        return written.then(() => {
          for (const log of taken) log.writtenMs = performance.now();
        });
      },
    });
  }

  consensus(consensus: Consensus): Consensus {
    const tracer = this.#tracer;
    return overlay(consensus, {
      start: (host) => consensus.start(this.#host(host)),
      propose: (data) => {
        const proposed = consensus.propose(data);
        if (proposed.ok) this.#await(proposed.index, { log: { takenMs: 0, writtenMs: 0 } });
        return proposed;
      },
      readBarrier: () => {
        const barrier = consensus.readBarrier();
        return barrier && tracer.span("read barrier", {}, () => barrier);
      },
      callLeader: async (request, timeoutMs) => {
        if (tracer.active === undefined) return consensus.callLeader(request, timeoutMs);
        const send = (): Promise<unknown> => consensus.callLeader({ ...(request as object), trace: tracer.headers() }, timeoutMs);
        const response = await tracer.span("ask leader", { kind: SpanKind.CLIENT }, send);
        const { index } = (response ?? {}) as { readonly index?: unknown };
        if (typeof index === "number" && index > this.#applied) this.#await(index, {});
        return response;
      },
    });
  }

  #host(host: ConsensusHost): ConsensusHost {
    return {
      ...host,
      apply: (entries) => {
        const startMs = performance.now();
        host.apply(entries);
        this.#applied = entries.at(-1)!.index;
        if (this.#awaited.size === 0) return;
        const endMs = performance.now();
        for (const { index } of entries) this.#recordSpans(index, startMs, endMs);
      },
      // Entries not applied by now fail or arrive in a snapshot, so their time is unknown.
      leadershipChanged: (leading, term, leader) => {
        this.#awaited.clear();
        host.leadershipChanged(leading, term, leader);
      },
      restore: async (meta, chunks, isLocal) => {
        await host.restore(meta, chunks, isLocal);
        this.#awaited.clear();
        this.#applied = meta.index;
      },
      answer: (from, request) => {
        const { trace } = (request ?? {}) as { readonly trace?: unknown };
        if (typeof trace !== "object" || trace === null) return host.answer(from, request);
        const headers = (name: string): string | undefined => {
          const value = (trace as Readonly<Record<string, unknown>>)[name];
          return typeof value === "string" ? value : undefined;
        };
        return this.#tracer.span("answer member", { kind: SpanKind.SERVER, headers }, () => host.answer(from, request));
      },
    };
  }

  #await(index: Index, how: Pick<Awaited, "log">): void {
    const { active } = this.#tracer;
    if (active === undefined || this.#awaited.size >= AWAITED_MAX) return;
    this.#awaited.set(index, { active, sinceMs: performance.now(), ...how });
  }

  #recordSpans(index: Index, startMs: number, endMs: number): void {
    const awaited = this.#awaited.get(index);
    if (awaited === undefined) return;
    this.#awaited.delete(index);
    const { active, sinceMs, log } = awaited;
    const past = (name: string, fromMs: number, untilMs: number): void => this.#tracer.past(active, name, fromMs, untilMs);
    if (log === undefined) return past("catch up", sinceMs, endMs);
    past("queue", sinceMs, log.takenMs);
    past("write log", log.takenMs, log.writtenMs);
    past("commit", log.takenMs, startMs);
    past("apply", startMs, endMs);
  }
}
