/** Members with their role, lag, size and alarms. */
import type { Incident } from "../../client/incident.ts";
import { MEMBER_LIST, v3Write, send } from "../api.ts";
import { AsCurl, Confirm } from "../parts/action.tsx";
import { Alarms } from "../parts/cluster/alarms.tsx";
import { type MemberState, useCluster } from "../parts/cluster/cluster.ts";
import { Failure, insteadOf } from "../parts/failure.tsx";
import { Name } from "../parts/name.tsx";
import { usePoll } from "../parts/poll.ts";
import { Table } from "../parts/table.tsx";
import { size } from "../parts/units.ts";

const TONES = { leader: "good", follower: "", learner: "", down: "bad" } as const;

/** Releases change rarely. */
const RELEASES_MS = 10_000;

/** Quorate version of each member, by ID. The status only reports the emulated etcd version. */
async function releasesNow(signal: AbortSignal): Promise<ReadonlyMap<string, string>> {
  const { members, seenBy, version: own } = await send<Incident>({ method: "GET", path: "/v1/incident?brief" }, signal);
  return new Map([[seenBy, own], ...members.flatMap(({ id, version }) => (version === undefined ? [] : [[id, version] as const]))]);
}

export function Members() {
  const polled = useCluster();
  const { last: releases } = usePoll(releasesNow, RELEASES_MS);
  const { value, error } = polled;
  if (value === undefined) return insteadOf(polled, "members");
  const leader = value.members.find(({ role }) => role === "leader");
  return (
    <>
      {error !== undefined && <Failure error={error} />}
      <Alarms of={value} />
      <Table
        label="Members"
        columns={[
          "Name",
          "Role",
          { number: "Term" },
          { number: "Log index" },
          { number: "Lag" },
          { number: "Size" },
          "Version",
          "Address",
          { hidden: "Actions" },
        ]}
      >
        {value.members.map((member) => (
          <Row key={member.id} member={member} leader={leader} release={releases?.get(member.id)} />
        ))}
      </Table>
      <div class="bar">
        <AsCurl call={MEMBER_LIST} />
      </div>
    </>
  );
}

interface RowProps {
  readonly member: MemberState;
  readonly leader: MemberState | undefined;
  readonly release: string | undefined;
}

function Row({ member, leader, release }: RowProps) {
  const { id, name, role, status, behind, urls } = member;
  const dash = "–";
  return (
    <tr data-member={name} data-role={role}>
      <th scope="row">
        <Name text={name} />
        <small class="mono">{BigInt(id).toString(16)}</small>
      </th>
      <td>
        <span class={`tag ${TONES[role]}`}>{role}</span>
      </td>
      <td class="number">{status?.raftTerm ?? dash}</td>
      <td class="number">{status === undefined ? dash : Number(status.raftIndex ?? 0).toLocaleString("en")}</td>
      <td class="number">{behind?.toLocaleString("en") ?? dash}</td>
      <td class="number">{status === undefined ? dash : size(Number(status.dbSize ?? 0))}</td>
      <td>{release ?? dash}</td>
      <td class="mono">
        <Name text={urls.join(" ")} />
      </td>
      <td class="does">
        {role === "follower" && leader !== undefined && (
          <Confirm
            trigger="Make leader …"
            title={`Make ${name} the leader?`}
            label="Make leader"
            danger={false}
            call={{ ...v3Write("maintenance/transfer-leadership", { targetID: id }), at: leader.urls[0]! }}
            done={`${name} is now the leader.`}
          >
            {leader.name} transfers leadership. Writes pause briefly, and no data is lost.
          </Confirm>
        )}
      </td>
    </tr>
  );
}
