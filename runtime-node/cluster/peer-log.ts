/** Log messages about connections between members: established, failed and refused ones. */
import type { RefusedConnection } from "../../adapters/tcp-transport/listener.ts";
import { hexId } from "../../core/bytes/hex-id.ts";
import type { PeerAddress } from "../../core/replica/transport-port.ts";
import { throttleRefusals } from "../observability/log-throttle.ts";

const UNTRUSTED_MESSAGE = "its certificate is not from an authority in --peer-trusted-ca-file of this member";

type Log = (level: "info" | "warn", message: string, details: Record<string, unknown>) => void;

export interface PeerLog {
  onPeer(peer: PeerAddress, problem: string | null): void;
  onRefused(refusal: RefusedConnection): void;
}

/** Node's messages for untrusted certificates, with its advice about flags of Node. */
const NOT_TRUSTED =
  /(self-signed certificate( in certificate chain)?|unable to (verify the first|get (local )?issuer) certificate)(; if the root CA .*?--use-system-ca)?/g;

/** @param monotonicMs a clock with any origin */
export function peerLog(log: Log, monotonicMs: () => number): PeerLog {
  return {
    onPeer({ id, urls }, problem) {
      if (problem === null) log("info", `connected to member ${hexId(id)}`, { urls });
      else log("warn", `no connection to member ${hexId(id)}: ${problem.replace(NOT_TRUSTED, UNTRUSTED_MESSAGE)}`, { urls });
    },
    onRefused: throttleRefusals((refusal) => log("warn", "refused a connection from another member", { ...refusal }), monotonicMs),
  };
}
