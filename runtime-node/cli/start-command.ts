/** The command that starts a member after `member add`, to be copied into a shell of its machine. */
import { isIP } from "node:net";

export interface StartedMember {
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
}

const LOOPBACK = /^(?:localhost|127(?:\.\d+){3}|\[::1\])$/;
const PORT_MAX = 65_535;
const isLocal = (url: string): boolean => LOOPBACK.test(new URL(url).hostname);

/** Quotes text for a shell. */
const word = (text: string): string => (/^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`);

/** The port of an address. URLs leave out the default of their scheme. */
function portOf(url: URL): number {
  return Number(url.port || (url.protocol === "https:" ? 443 : 80));
}

/** The listen address for a URL. A host name may resolve to a non-local address, so it is replaced by 0.0.0.0. */
function listenUrl(url: URL, port = portOf(url), protocol = url.protocol): string {
  const host = isIP(url.hostname.replace(/^\[|\]$/g, "")) !== 0 || url.hostname === "localhost" ? url.hostname : "0.0.0.0";
  return `${protocol}//${host}:${port}`;
}

/**
 * Flags for the client URLs. They use the other members' scheme and, if the result is valid, their offset between peer and client port.
 * Empty if the others listen only on loopback, as by default.
 */
function clientFlags(peerUrl: URL, others: readonly StartedMember[]): string[] {
  const like = others.find(({ peerUrls, clientUrls }) => peerUrls.length > 0 && clientUrls.length > 0);
  if (like === undefined || (isLocal(like.clientUrls[0]!) && !isLocal(peerUrl.href))) return [];
  const [client, peer] = [new URL(like.clientUrls[0]!), new URL(like.peerUrls[0]!)];
  const alike = portOf(peerUrl) + portOf(client) - portOf(peer);
  const port = alike > 0 && alike <= PORT_MAX ? alike : portOf(peerUrl) - 1;
  const [listened, reached] = [listenUrl(peerUrl, port, client.protocol), `${client.protocol}//${peerUrl.hostname}:${port}`];
  return ["--listen-client-urls", listened, ...(listened === reached ? [] : ["--advertise-client-urls", reached])];
}

/** @param others the members that have been started */
export function startCommand(name: string, peerUrls: readonly string[], others: readonly StartedMember[]): string {
  const peerUrl = new URL(peerUrls[0]!);
  const members = [...others, { name, peerUrls }].flatMap((one) => one.peerUrls.map((url) => `${one.name}=${url}`));
  const parts = [
    "quorate",
    "serve",
    "--name",
    name,
    "--data-dir",
    `${name.replaceAll(/[^\w.-]/g, "_")}.data`,
    "--listen-peer-urls",
    peerUrls.map((url) => listenUrl(new URL(url))).join(","),
    "--initial-advertise-peer-urls",
    peerUrls.join(","),
    ...clientFlags(peerUrl, others),
    "--initial-cluster-state",
    "existing",
    "--initial-cluster",
    members.join(","),
  ];
  return parts.map(word).join(" ");
}

/** Steps that the operator must add to the command, one sentence each. */
export function startAdvice(peerUrls: readonly string[], others: readonly StartedMember[]): string[] {
  const advice: string[] = [];
  if (peerUrls.some((url) => url.startsWith("https:")))
    advice.push("Add the certificate for its https addresses: --peer-cert-file, --peer-key-file and --peer-trusted-ca-file.");
  if (others.some(({ clientUrls }) => clientUrls.some((url) => url.startsWith("https:"))))
    advice.push("Add the certificate for clients: --cert-file and --key-file.");
  if (peerUrls.every(isLocal)) return advice;
  if (peerUrls.some((url) => url.startsWith("http:")))
    advice.push("Its peer address has no certificates, so all members need ALLOW_NONE_AUTHENTICATION=yes.");
  for (const { name, peerUrls: known } of others.filter((one) => one.peerUrls.every(isLocal))) {
    advice.push(
      `The new member cannot reach ${name} at ${known.join(",")}, which is an address of its own machine: restart ${name} with --listen-peer-urls http://0.0.0.0:PORT, run quorate member update ${name} --peer-urls http://ADDRESS:PORT, and use this address in the command above.`,
    );
  }
  return advice;
}
