/**
 * `/v2/members` and `/v2/machines`. Clients of v2 discover the cluster here, so the client URLs must be the advertised ones.
 *
 * Source: etcd's members API of v2 (https://etcd.io/docs/v2.3/members_api/). Errors in the request itself are reported first.
 */
import { type Bytes, EMPTY } from "../../bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "../../bytes/utf8.ts";
import { errBadJson, isQuorateError } from "../../errors.ts";
import type { Member, PeerInfo } from "../../replica/member.ts";
import type { ApiReply, ApiRequest } from "../http/exchange.ts";
import { readPeerUrls } from "../peer-urls.ts";
import { hexId } from "../../bytes/hex-id.ts";
import { innerValue, kindOf } from "../v3/codec/json-exact.ts";
import { type JsonTree, decodeJsonString } from "../v3/codec/json-tree.ts";
import { jsonString } from "../go-string.ts";
import { CORS, methodNotAllowed } from "./replies.ts";

const METHODS = "GET,POST,DELETE,PUT";
const UINT64_MAX = 0xffff_ffff_ffff_ffffn;

function jsonReply(member: Member, status: number, body: string): ApiReply {
  const headers = { ...CORS, "content-type": "application/json", "x-etcd-cluster-id": hexId(member.clusterId) };
  return { status, headers, body: body as Bytes };
}

/** Without a line break at the end, as in etcd. */
function messageReply(member: Member, status: number, message: string): ApiReply {
  return jsonReply(member, status, `{"message":${jsonString(utf8Encode(message))}}`);
}

const strings = (texts: readonly string[]) => `[${texts.map((text) => jsonString(utf8Encode(text))).join(",")}]`;

function encodeMember(peer: PeerInfo): string {
  const { id, name, peerUrls, clientUrls } = peer;
  return `{"id":"${hexId(id)}","name":${jsonString(utf8Encode(name))},"peerURLs":${strings(peerUrls)},"clientURLs":${strings(clientUrls)}}`;
}

/** @param rest the decoded path after `/v2/members` */
export function handleMembers(member: Member, request: ApiRequest, rest: Bytes): ApiReply | Promise<ApiReply> {
  const id = rest.startsWith("/") ? rest.slice(1) : rest;
  switch (request.method) {
    case "GET":
      return list(member, id);
    case "POST":
      return add(member, request);
    case "DELETE":
    case "PUT":
      return change(member, request, id);
    default:
      return methodNotAllowed(METHODS);
  }
}

function list(member: Member, id: string): ApiReply {
  const members = member.members();
  if (id === "") return jsonReply(member, 200, `{"members":[${members.map(encodeMember).join(",")}]}\n`);
  if (id !== "leader") return messageReply(member, 404, "Not found");
  const leaderId = member.status().leaderId;
  const leader = members.find((peer) => peer.id === leaderId);
  return leader === undefined ? messageReply(member, 503, "During election") : jsonReply(member, 200, encodeMember(leader) + "\n");
}

async function add(member: Member, request: ApiRequest): Promise<ApiReply> {
  const given = peerUrlsOf(member, request);
  if (!("urls" in given)) return given;
  try {
    const added = await member.reconfigure({ op: "add", peerUrls: given.urls, learner: false });
    return jsonReply(member, 201, encodeMember(added!) + "\n");
  } catch (error) {
    return changeFailed(member, "", error);
  }
}

async function change(member: Member, request: ApiRequest, text: string): Promise<ApiReply> {
  if (text === "") return methodNotAllowed(null, { "x-etcd-cluster-id": hexId(member.clusterId) });
  const wanted = idFromHex(text);
  let peerUrls: readonly string[] = [];
  if (request.method === "PUT" && wanted !== undefined) {
    const given = peerUrlsOf(member, request);
    if (!("urls" in given)) return given;
    peerUrls = given.urls;
  }
  if (wanted === undefined) return messageReply(member, 404, `No such member: ${utf8Decode(text as Bytes)}`);
  const id = wanted.toString();
  try {
    await member.reconfigure(request.method === "PUT" ? { op: "update", id, peerUrls } : { op: "remove", id });
    return { status: 204, headers: { ...CORS, "x-etcd-cluster-id": hexId(member.clusterId) }, body: EMPTY };
  } catch (error) {
    return changeFailed(member, wanted.toString(16), error);
  }
}

function changeFailed(member: Member, hex: string, error: unknown): ApiReply {
  if (!isQuorateError(error)) throw error;
  switch (error.reason) {
    case "memberNotFound":
      return messageReply(member, 404, `No such member: ${hex}`);
    case "memberRemoved":
      return messageReply(member, 410, `Member permanently removed: ${hex}`);
    case "peerUrlExists":
      return messageReply(member, 409, "membership: peerURL exists");
    case "userEmpty":
    case "permissionDenied":
      return messageReply(member, 401, "Insufficient credentials");
    case "unsupported":
      return messageReply(member, 501, error.message);
    default:
      return messageReply(member, error.code === "unavailable" ? 503 : 500, error.message);
  }
}

/** @returns undefined if the text is not a 64-bit number in hexadecimal */
function idFromHex(text: string): bigint | undefined {
  const id = /^[0-9a-fA-F]+$/.test(text) ? BigInt("0x" + text) : undefined;
  return id !== undefined && id <= UINT64_MAX ? id : undefined;
}

/** Returns the peer URLs in the body, or the reply for an invalid body. */
function peerUrlsOf(member: Member, request: ApiRequest): { readonly urls: readonly string[] } | ApiReply {
  const sent = request.header("content-type") ?? "";
  const semicolon = sent.indexOf(";");
  const type = semicolon < 0 ? sent : sent.slice(0, semicolon).toLowerCase().trim();
  if (type !== "application/json") return messageReply(member, 415, `Bad Content-Type ${type}, accept application/json`);
  let given: readonly string[];
  try {
    given = urlsIn(request.body);
  } catch (error) {
    if (!isQuorateError(error)) throw error;
    return messageReply(member, 400, error.message);
  }
  const read = readPeerUrls(given);
  return "fault" in read ? messageReply(member, 400, read.fault) : read;
}

/**
 * Reads the field `peerURLs` as Go does: its name in upper or lower case, and null as an empty list. Reports the first of several errors.
 * @throws QuorateError badJson
 */
function urlsIn(body: Bytes): readonly string[] {
  const tree = innerValue(body);
  if (tree === "null") return [];
  if (!(tree instanceof Map)) {
    throw errBadJson(`json: cannot unmarshal ${kindOf(tree)} into Go value of type struct { PeerURLs []string "json:\\"peerURLs\\"" }`);
  }
  const refuse = (wrong: JsonTree, type: string) =>
    errBadJson(`json: cannot unmarshal ${kindOf(wrong)} into Go struct field .peerURLs of type ${type}`);
  let urls: readonly string[] = [];
  for (const [name, value] of tree) {
    if (name.toLowerCase() !== "peerurls") continue;
    if (value !== "null" && !Array.isArray(value)) throw refuse(value, "[]string");
    urls = (value === "null" ? [] : (value as JsonTree[])).map((item) => {
      if (item === "null") return "";
      if (kindOf(item) !== "string") throw refuse(item, "string");
      return decodeJsonString(item as string);
    });
  }
  return urls;
}

/** `/v2/machines`: the client URLs of all members on one line. */
export function handleMachines(member: Member, method: string): ApiReply {
  if (method !== "GET" && method !== "HEAD") return methodNotAllowed("GET,HEAD");
  const urls = member.members().flatMap((peer) => peer.clientUrls);
  return {
    status: 200,
    headers: { ...CORS, "content-type": "text/plain; charset=utf-8" },
    body: method === "GET" ? utf8Encode(urls.join(", ")) : EMPTY,
  };
}
