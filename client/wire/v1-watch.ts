/** The requests of a watch in the v1 API, and how their responses are read. */
import { type ErrorDetails, type QuorateError, errCompacted } from "../../core/errors.ts";
import type { WatchRequest } from "../../core/recipes/client-port.ts";
import { pathWith } from "./calls.ts";
import { type EventMessage, eventOf, keysQuery } from "./v1-messages.ts";
import type { WatchCall, WatchForm } from "./wire.ts";

/** By then, three heartbeats of a stream or three pongs of a socket are missing, or a poll is overdue. */
const SILENCE_MS = 6_000;
/** Heartbeat interval of a stream, and duration of a poll. For a socket, any value requests `progress` events. */
const WAIT = { stream: "2s", poll: "4s", socket: "2s" } as const;
/** Begins a line of server-sent events that has data. A comment has data if it reports the revision of a quiet stream. */
const BEFORE_DATA = /^(?:data)?: ?(?=\{)/;

/** Each kind of data has fields of its own. */
interface WatchData {
  readonly revision: number;
  /** Empty if only the revision has advanced. */
  readonly events?: readonly EventMessage[];
  /** Of a reset. */
  readonly compactRevision?: number;
  /** Of an error. */
  readonly code?: string;
}

/** Returns the data in a line; undefined if it has none, such as a heartbeat or a pong. */
const DATA_IN: Readonly<Record<WatchForm, (line: string) => unknown>> = {
  stream: (line) => (BEFORE_DATA.test(line) ? parseObject(line.replace(BEFORE_DATA, "")) : undefined),
  socket: (line) => parseObject(line)?.["data"],
  poll: parseObject,
};

function parseObject(text: string): Record<string, unknown> | undefined {
  return text.trimStart().startsWith("{") ? (JSON.parse(text) as Record<string, unknown>) : undefined;
}

/** @param errorIn converts a problem that the server reports */
export function watchCall<Problem>(request: WatchRequest, form: WatchForm, errorIn: (problem: Problem) => QuorateError): WatchCall {
  const { startRevision, noPut, noDelete, prevKv: prev, key, end } = request;
  return {
    method: "GET",
    path: pathWith("/v1/watch", { ...keysQuery({ key, end }), after: startRevision - 1, noPut, noDelete, prev, wait: WAIT[form] }),
    headers: form === "stream" ? { accept: "text/event-stream" } : {},
    silenceMs: SILENCE_MS,
    read: (line) => {
      const data = DATA_IN[form](line) as (WatchData & ErrorDetails & Problem) | undefined;
      if (data === undefined) return undefined;
      if (data.compactRevision !== undefined) throw errCompacted(data);
      if (data.code !== undefined) throw errorIn(data);
      return data.events && { events: data.events.map(eventOf), revision: data.revision };
    },
  };
}
