/**
 * The members as a client of a namespace sees them. Members advertise the default store, and etcd's clients replace their endpoints with
 * the URLs in the member list. So these URLs must select the namespace in the same way as the request did.
 */
import { overlay } from "../overlay.ts";
import type { Member, PeerInfo } from "../replica/member.ts";
import { NAMESPACE_HEADER } from "./http/choose-namespace.ts";
import type { Credentials } from "../access/credentials.ts";

/** Returns a member whose list has such URLs. @param request one that has selected a namespace other than the default store */
export function withNamespaceUrls(member: Member, request: Credentials): Member {
  const { base = "" } = request;
  if (base === "" && request.header(NAMESPACE_HEADER) !== undefined) return member; // the client sends its header to any address
  const urlsOf = ({ clientUrls }: PeerInfo): string[] => {
    if (base === "") return clientUrls.length === 0 ? [] : [requestedOrigin(member, request)];
    // The URL of a Unix socket cannot have a path.
    return clientUrls.filter((url) => url.startsWith("http")).map((url) => url.replace(/\/+$/, "") + base);
  };
  return overlay(member, { members: () => member.members().map((peer) => ({ ...peer, clientUrls: urlsOf(peer) })) });
}

/** The only address that is known to reach a namespace by its host name. */
function requestedOrigin(member: Member, request: Credentials): string {
  const host = request.header("host") ?? "";
  const advertised = member.members().find(({ id }) => id === member.memberId)?.clientUrls ?? [];
  const own = advertised.filter((url) => url.startsWith("http"));
  // TLS may end at a proxy.
  const isSecure =
    request.isSecure === true ||
    request.header("x-forwarded-proto")?.startsWith("https") === true ||
    (own.length > 0 && own.every((url) => url.startsWith("https:")));
  // A gRPC client may send its TLS server name as the authority, but needs a port to connect.
  const needsPort = !/:\d+$/.test(host) && request.header("content-type")?.startsWith("application/grpc") === true;
  const port = needsPort ? (/:\d+$/.exec(own[0] ?? "")?.[0] ?? "") : "";
  return `${isSecure ? "https" : "http"}://${host}${port}`;
}
