/** State of the cluster, what needs attention, and the load of a member. */
import type { ComponentChildren } from "preact";
import { NAMESPACE } from "../base.ts";
import { Alarms } from "../parts/cluster/alarms.tsx";
import { Attention } from "../parts/cluster/attention.tsx";
import { Charts } from "../parts/cluster/charts.tsx";
import { type ClusterState, useCluster } from "../parts/cluster/cluster.ts";
import { diagnosis } from "../parts/cluster/diagnosis.ts";
import { Failure, insteadOf } from "../parts/failure.tsx";
import { NamespaceAlarms } from "../parts/namespaces/namespace-alarms.tsx";
import { size } from "../parts/units.ts";
import { Link } from "../router.tsx";

export function Overview() {
  const polled = useCluster();
  const { value, error } = polled;
  return (
    <>
      {error !== undefined && value !== undefined && <Failure error={error} />}
      {value === undefined ? (
        insteadOf(polled, "members")
      ) : (
        <>
          <Alarms of={value} />
          <NamespaceAlarms />
          <Attention cluster={value} />
          <Tiles of={value} />
        </>
      )}
      {/* The metrics are those of the whole member. */}
      {NAMESPACE === undefined && <Charts members={value?.members ?? []} />}
    </>
  );
}

function Tiles({ of: { members, term } }: { readonly of: ClusterState }) {
  // A leader that has lost its majority takes a moment to notice.
  const leader = diagnosis.value?.hasQuorum === false ? undefined : members.find(({ role }) => role === "leader");
  const answering = members.filter(({ status }) => status !== undefined);
  const behind = Math.max(...answering.map((member) => member.behind ?? 0));
  const largest = (of: "revision" | "dbSize"): number =>
    Math.max(...answering.map(({ status }) => Number((of === "dbSize" ? status?.dbSize : status?.header.revision) ?? 0)));
  return (
    <dl class="tiles">
      <Tile label="Members responding" isBad={answering.length < members.length}>
        <Link to="members">
          {answering.length} of {members.length}
        </Link>
      </Tile>
      <Tile label="Leader" isBad={leader === undefined}>
        {leader?.name ?? "none"} <small>term {term}</small>
      </Tile>
      <Tile label="Maximum lag">
        {behind.toLocaleString("en")} <small>{behind === 1 ? "entry" : "entries"}</small>
      </Tile>
      <Tile label="Revision">{largest("revision").toLocaleString("en")}</Tile>
      <Tile label="Store size">{size(largest("dbSize"))}</Tile>
    </dl>
  );
}

interface TileProps {
  readonly label: string;
  readonly isBad?: boolean;
  readonly children: ComponentChildren;
}

function Tile({ label, isBad = false, children }: TileProps) {
  return (
    <div data-tile={label}>
      <dt>{label}</dt>
      <dd class={isBad ? "bad" : ""}>{children}</dd>
    </div>
  );
}
