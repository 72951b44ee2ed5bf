/** Gets a configuration from `GET /v1/config/{name}`: the stored bytes, except for the line breaks in JSON. */
import type { Bytes } from "../../core/bytes/bytes.ts";
import { utf8Encode } from "../../core/bytes/utf8.ts";
import { endOfString } from "../../core/json-text.ts";
import type { ConfigEntry, ConfigSnapshot } from "../../core/recipes/config/config.ts";
import { tagOf } from "../../core/recipes/follow.ts";
import { segmentOf } from "../../core/recipes/names.ts";
import { parseResponse } from "../wire/calls.ts";
import type { Tagged, TaggedRoute } from "./conditional-read.ts";

interface ConfigResponse {
  readonly revision: number;
  readonly revisions: Readonly<Record<string, number>>;
  /** The values that are not JSON, in base64. */
  readonly bytes?: Readonly<Record<string, string>>;
}

/** @throws QuorateError `badField` */
export function configRoute(name: string): TaggedRoute<ConfigSnapshot> {
  return {
    path: `/v1/config/${segmentOf(name)}`,
    parse: (body) => asState(parseSnapshot(body)),
  };
}

const asState = (content: ConfigSnapshot): Tagged<ConfigSnapshot> => ({ content, revision: content.revision });

function parseSnapshot(body: string): ConfigSnapshot {
  const { revision, revisions, bytes = {} } = parseResponse<ConfigResponse>(body, "revisions");
  // Parsed values would have lost the last digits of a long ID.
  const texts = memberTexts(memberTexts(body).get("values")!);
  const entries = new Map<string, ConfigEntry>();
  for (const [key, changed] of Object.entries(revisions)) {
    const value = Object.hasOwn(bytes, key) ? (atob(bytes[key]!) as Bytes) : utf8Encode(texts.get(key)!);
    entries.set(key, { value, revision: changed });
  }
  return { entries, revision, etag: tagOf(entries.values()) };
}

/** The exact text of each member, with its white space. @param json a valid object */
function memberTexts(json: string): Map<string, string> {
  const members = new Map<string, string>();
  let depth = 0;
  let start = json.indexOf("{") + 1;
  let colon = 0;
  for (let at = start; at < json.length; at++) {
    const char = json[at];
    const isClosing = char === "}" || char === "]";
    if (char === '"') at = endOfString(json, at);
    else if (char === "{" || char === "[") depth++;
    else if (depth > 0) depth -= isClosing ? 1 : 0;
    else if (char === ":") colon = at;
    else if ((char === "," || isClosing) && colon > start) {
      members.set(JSON.parse(json.slice(start, colon)) as string, json.slice(colon + 1, at));
      start = at + 1;
    }
  }
  return members;
}
