/**
 * Formats of watch replies: lines of JSON, or gRPC messages. Replies are assembled from parts, so that events for many streams are encoded
 * only once.
 */
import { type Bytes, EMPTY } from "../../../bytes/bytes.ts";
import type { WatchEvent } from "../../../store/watch/watcher.ts";
import { grpcMessage, grpcPrefix } from "../codec/grpc-message.ts";
import { jsonEncoder } from "../codec/json-codec.ts";
import { EVENT, EVENT_TYPE, type EventMessage, KEY_VALUE, WATCH_RESPONSE, type WatchResponseMessage } from "../codec/messages.ts";
import { delimitedField, protobufEncoder } from "../codec/protobuf-codec.ts";
import { AROUND_MESSAGE, streamMessage } from "../gateway/stream.ts";

export interface WatchFormat {
  /** Encodes an event as an element of a list. */
  event(event: WatchEvent): Bytes;
  /** Separator between the elements of a list. */
  readonly separator: string;
  /** Whether a large reply is written in parts, so that slow clients' buffers share one copy of the encoded events. */
  readonly isInParts: boolean;
  /** Encodes a reply without events. */
  control(response: WatchResponseMessage): Bytes;
  /** The text before and after the list of events of a reply. @param bytes length of the encoded list, which is not in `response` */
  around(response: WatchResponseMessage, bytes: number): readonly [before: Bytes, after: Bytes];
}

const PUT = EVENT_TYPE.values.indexOf("PUT");
const DELETE = EVENT_TYPE.values.indexOf("DELETE");

export function eventMessage({ type, kv, prev }: WatchEvent): EventMessage {
  return { ...EVENT.defaults, type: type === "put" ? PUT : DELETE, kv, prevKv: prev };
}

const jsonOfKeyValue = jsonEncoder(KEY_VALUE);
const jsonOfResponse = jsonEncoder(WATCH_RESPONSE);

/** Lines of etcd's JSON gateway. */
export const JSON_WATCH: WatchFormat = {
  /** Equivalent to the encoder built from the table, but several times faster. PUT is the default and therefore left out. */
  event({ type, kv, prev }) {
    const lead = type === "put" ? `{"kv":` : `{"type":"DELETE","kv":`;
    return (lead + jsonOfKeyValue(kv) + (prev === null ? "}" : `,"prev_kv":${jsonOfKeyValue(prev)}}`)) as Bytes;
  },
  separator: ",",
  isInParts: false, // each line is framed as a chunk, which copies it
  control: (response) => streamMessage(jsonOfResponse(response)),
  /** The list is the last field of the message. */
  around(response) {
    const [before, after] = AROUND_MESSAGE;
    return [`${before}${jsonOfResponse(response).slice(0, -1)},"events":[` as Bytes, `]}${after}` as Bytes];
  },
};

const protobufOfEvent = protobufEncoder(EVENT);
const protobufOfResponse = protobufEncoder(WATCH_RESPONSE);
const EVENTS_FIELD = WATCH_RESPONSE.fields.find(({ property }) => property === "events")!.number;

/** gRPC messages, with their prefix. */
export const GRPC_WATCH: WatchFormat = {
  event: (event) => delimitedField(EVENTS_FIELD, protobufOfEvent(eventMessage(event))),
  separator: "",
  isInParts: true,
  control: (response) => grpcMessage(protobufOfResponse(response)),
  around(response, bytes) {
    const before = protobufOfResponse(response);
    return [(grpcPrefix(before.length + bytes) + before) as Bytes, EMPTY];
  },
};
