/** Members with their role, lag, size and alarms. */
import { buildOf } from "../../diagnosis/incident.ts";
import { hexId } from "../../core/bytes/hex-id.ts";
import { MEMBER_LIST, v3Write } from "../api.ts";
import { NAMESPACE } from "../base.ts";
import { AsCurl, Confirm } from "../parts/action.tsx";
import { Alarms } from "../parts/cluster/alarms.tsx";
import { type MemberState, useCluster } from "../parts/cluster/cluster.ts";
import { diagnosis } from "../parts/cluster/diagnosis.ts";
import { Failure, insteadOf } from "../parts/failure.tsx";
import { Name } from "../parts/name.tsx";
import { Table } from "../parts/table.tsx";
import { size } from "../parts/units.ts";

const TONES = { leader: "good", follower: "", learner: "", "no leader": "bad", down: "bad" } as const;

/** Quorate version of a member. The status only reports the emulated etcd version. */
function releaseOf(id: string): string | undefined {
  return diagnosis.value && buildOf(diagnosis.value, id);
}

export function Members() {
  const polled = useCluster();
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
          <Row key={member.id} member={member} leader={leader} release={releaseOf(member.id)} />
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
        <small class="mono">{hexId(id)}</small>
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
        {NAMESPACE === undefined && role === "follower" && leader !== undefined && (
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
