/**
 * `GET /debug/vars`: Raft status and the open-file limit, under etcd's names. Omits Go's memory statistics and the command line, which may
 * belong to a host program.
 */
import { onlyGet } from "../../core/api/app/health.ts";
import type { Route } from "../../core/api/http/exchange.ts";
import { ascii } from "../../core/bytes/bytes.ts";
import { hexId } from "../../core/bytes/hex-id.ts";
import type { Status } from "../../core/raft/status.ts";

const HEADERS = Object.freeze({ "content-type": "application/json; charset=utf-8" });

const capital = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

/** @param descriptorsMax limit for open files; Infinity if there is none */
export function debugVarsRoute({ raft, descriptorsMax }: { raft: () => Status | null; descriptorsMax: number }): Route {
  const handle: Route["handle"] = () => {
    const status = raft();
    const page = {
      ...(Number.isFinite(descriptorsMax) ? { file_descriptor_limit: descriptorsMax } : {}),
      ...(status === null ? {} : { "raft.status": described(status) }),
    };
    return { status: 200, headers: HEADERS, body: ascii(`${JSON.stringify(page)}\n`) };
  };
  return { method: "*", path: "/debug/vars", kind: "unary", handle: onlyGet(handle) };
}

function described({ id, role, term, vote, leader, commit, applied, progress, transferTo }: Status): Record<string, unknown> {
  const ofPeers = Object.entries(progress).map(([peer, { match, next, state }]) => [
    hexId(peer),
    { match, next, state: `State${capital(state)}` },
  ]);
  return {
    id: hexId(id),
    term,
    vote: hexId(vote ?? "0"),
    commit,
    lead: hexId(leader ?? "0"),
    raftState: `State${capital(role)}`,
    applied,
    progress: Object.fromEntries(ofPeers) as object,
    leadtransferee: hexId(transferTo ?? "0"),
  };
}
