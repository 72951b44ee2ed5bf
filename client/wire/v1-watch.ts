/** The requests of a watch in the v1 API, and how their responses are read. */
import { type ErrorDetails, type QuorateError, errCompacted } from "../../core/errors.ts";
import type { WatchRequest } from "../../core/recipes/client-port.ts";
import { pathWith } from "./calls.ts";
import { type EventMessage, eventOf, keysQuery } from "./v1-messages.ts";
import type { WatchCall, WatchForm } from "./wire.ts";

/** By then, three heartbeats of a stream or three pongs of a socket are missing, or a poll is overdue. */
const SILENCE_MS = 6_000;
/** The same for a stream from an earlier release, which has a comment every 15 s. */
const UNCONFIRMED_SILENCE_MS = 50_000;
/** Heartbeat interval of a stream, and duration of a poll. For a socket, any value requests `progress` events. */
const WAIT = { stream: "2s", poll: "4s", socket: "2s" } as const;

/** Each kind of data has fields of its own. */
interface WatchData {
  readonly revision: number;
  readonly events?: readonly EventMessage[];
  readonly heartbeatMs?: number;
  readonly compactRevision?: number;
  readonly code?: string;
}

/** @param errorIn converts a problem that the server reports */
export function watchCall<Problem>(request: WatchRequest, form: WatchForm, errorIn: (problem: Problem) => QuorateError): WatchCall {
  const { startRevision, noPut, noDelete, prevKv: prev, key, end } = request;
  const call = {
    method: "GET",
    path: pathWith("/v1/watch", { ...keysQuery({ key, end }), after: startRevision - 1, noPut, noDelete, prev, wait: WAIT[form] }),
    headers: form === "stream" ? { accept: "text/event-stream" } : {},
    silenceMs: form === "stream" ? UNCONFIRMED_SILENCE_MS : SILENCE_MS,
    // A line is `data: {…}` of server-sent events, `{"event": …, "data": {…}}` of a WebSocket, or the response to a poll.
    // A comment of a stream or a `progress` event can have a batch without events, which advances the revision.
    read: (line: string) => {
      const at = line.indexOf("{");
      if (at < 0) return undefined;
      const message = JSON.parse(line.slice(at)) as { readonly data?: object };
      const data = (message.data ?? message) as WatchData & ErrorDetails & Problem;
      if (data.compactRevision !== undefined) throw errCompacted(data);
      if (data.code !== undefined) throw errorIn(data);
      if (data.heartbeatMs) call.silenceMs = SILENCE_MS;
      return data.events && { events: data.events.map(eventOf), revision: data.revision };
    },
  };
  return call;
}
