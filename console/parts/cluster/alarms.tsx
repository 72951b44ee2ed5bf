/** Errors reported by members, and alarms with a button to disarm them. */
import { hexId } from "../../../core/bytes/hex-id.ts";
import { v3Write } from "../../api.ts";
import { NAMESPACE } from "../../base.ts";
import { Confirm } from "../action.tsx";
import type { ClusterState, MemberState } from "./cluster.ts";
import { Failure } from "../failure.tsx";

/** Meaning of each alarm, and what to do before it is disarmed. */
const OF_CLUSTER: Readonly<Record<string, string>> = {
  NOSPACE:
    "The store has reached its quota, or the disks of too many members are full, so the cluster accepts only deletions. Make room before you disarm the alarm: delete keys and compact, raise --quota-backend-bytes, or free space on the disks. Otherwise it will be raised again.",
  CORRUPT: "The data of this member differs from the other members. Replace the member before you disarm the alarm.",
};

const OF_NAMESPACE: Readonly<Record<string, string>> = {
  NOSPACE:
    "The namespace has reached its quota, or the disks of too many members are full, so it accepts only deletions. Make room before you disarm the alarm: delete keys and compact, or have an administrator of the cluster raise the quota with quorate namespace. Otherwise it will be raised again.",
  CORRUPT: "Writes to this namespace were stopped, usually by the cut-over of a mirror.",
};

const MEANINGS = NAMESPACE === undefined ? OF_CLUSTER : OF_NAMESPACE;

interface AlarmsProps {
  readonly of: Pick<ClusterState, "alarms"> & { readonly members: readonly Pick<MemberState, "id" | "name" | "problems">[] };
}

export function Alarms({ of: { alarms, members } }: AlarmsProps) {
  return (
    <>
      {members.flatMap(({ name, problems }) =>
        problems.map((problem) => (
          <Failure key={`${name} ${problem}`} error={new Error(`${name}: ${problem.replace(/^etcdserver: /, "")}`)} />
        )),
      )}
      {alarms.map(({ memberID, alarm }) => {
        const name = members.find(({ id }) => id === memberID)?.name ?? hexId(memberID);
        return (
          <div key={memberID + alarm} class="failure" role="alert">
            <span>
              <strong>
                Alarm {alarm} of {name}.
              </strong>{" "}
              {MEANINGS[alarm]}
            </span>
            <Confirm
              trigger="Disarm …"
              title={`Disarm ${alarm} on ${name}?`}
              label="Disarm"
              call={v3Write("maintenance/alarm", { action: "DEACTIVATE", memberID, alarm })}
              done={(reply) => {
                if ((reply as { readonly alarms?: unknown }).alarms === undefined) throw new Error("The alarm had already ended.");
                return `Disarmed ${alarm} on ${name}.`;
              }}
            >
              {MEANINGS[alarm] ?? "The member resumes normal operation."}
            </Confirm>
          </div>
        );
      })}
    </>
  );
}
