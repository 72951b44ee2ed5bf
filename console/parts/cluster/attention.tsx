/** Problems that need attention, the worst first, each with a link to its page. */
import { isQuorateError } from "../../../core/errors.ts";
import { type Diagnosis, farClockLines, uncheckedLines } from "../../../diagnosis/diagnosis.ts";
import { type Incident, expiringAppLines, rotatedAppLines, upgradeHoldLines, versionLines } from "../../../diagnosis/incident.ts";
import { useEffect, useMemo } from "preact/hooks";
import { waitQueuesOf, waitsIn, displayName } from "../../../core/recipes/locks/holders.ts";
import { NAMESPACE } from "../../base.ts";
import { nameSegment } from "../../key-value.ts";
import { Link } from "../../router.tsx";
import { useLive } from "../keys/changes.ts";
import type { ClusterState } from "./cluster.ts";
import { diagnosis } from "./diagnosis.ts";
import { fullReport, refreshReport } from "./full-report.ts";
import { type Problem, problemOf, reportProblems } from "./problems.ts";
import { Space } from "./space.tsx";
import { Failure, Nothing } from "../failure.tsx";
import { Icon } from "../icon.tsx";
import { type Instance, instanceIn } from "../recipes/instances.ts";
import { healthOf } from "../recipes/service-health.ts";
import { Name } from "../name.tsx";
import { hasNamespaces } from "../namespaces/namespaces.ts";
import { StoreLink } from "../namespaces/store-link.tsx";
import { Paged } from "../paged.tsx";
import { NAMES_MAX } from "../recipes/names-of.ts";
import { CONFIG, rolloutsNow, upToDate } from "../recipes/rollouts.ts";
import { counted } from "../units.ts";
import { type KeysAt, useKeys } from "../keys/use-keys.ts";

/** Polling interval for rollouts, which need one request per name. */
const PACE_MS = 5_000;
const PREFIXES = ["/quorate/services/", "/quorate/locks/", "/quorate/rw/"];
/** Problems per page. */
const ROWS = 50;

/** Problems of services and locks. */
function problemsOfKeys([services = [], locks = [], rw = []]: KeysAt["keys"]): readonly Problem[] {
  const { rings } = waitsIn([...waitQueuesOf("locks", locks), ...waitQueuesOf("rw", rw)]);
  return [
    ...rings.map((ring): Problem => {
      const text = `${ring.map(({ who }) => displayName(who)).join(" and ")} are waiting for each other`;
      return { tone: "bad", name: "Deadlock", text, page: "locks" };
    }),
    ...servicesProblems(services.flatMap(instanceIn)),
  ];
}

const UNCHECKED_ROLLOUTS: Problem = {
  tone: "warn",
  name: "Not everything was checked",
  text: `Only the first ${NAMES_MAX} configurations were checked.`,
  page: "config",
};

function rolloutsProblems({ rollouts = [], last }: Partial<Awaited<ReturnType<typeof rolloutsNow>>>): readonly Problem[] {
  return [
    ...(last === undefined ? [] : [UNCHECKED_ROLLOUTS]),
    ...rollouts.flatMap(({ name, rollout }): Problem[] => {
      const { current, all } = upToDate(rollout);
      const text = `${counted(all, "consumer")}: ${all - current} outdated`;
      return current === all ? [] : [{ tone: "warn", name, text, page: "config", of: name }];
    }),
  ];
}

/** Known problems of the applications that use the store. */
function useWork(): {
  readonly problems: readonly Problem[];
  readonly report: Partial<Incident>;
  readonly isKnown: boolean;
  readonly error: unknown;
} {
  const keys = useKeys(PREFIXES);
  const rollouts = useLive({ prefix: CONFIG }, rolloutsNow, { paceMs: PACE_MS });
  const report = fullReport.value;
  useEffect(refreshReport, []);
  const ofKeys = useMemo(() => problemsOfKeys(keys.value?.keys ?? []), [keys.value]);
  return {
    problems: [...reportProblems(report.value ?? {}, ofKeys), ...rolloutsProblems(rollouts.value ?? {})],
    report: report.value ?? {},
    isKnown: [keys, rollouts, report].every(({ value, error }) => value !== undefined && error === undefined),
    error: keys.error ?? rollouts.error ?? report.error,
  };
}

function servicesProblems(instances: readonly Instance[]): Problem[] {
  return healthOf(instances).flatMap(({ name, instances: { length: all }, counts: { critical, warning } }) => {
    if (critical + warning === 0) return [];
    const unhealthy = [critical === 0 ? "" : `${critical} critical`, warning === 0 ? "" : `${warning} warning`].filter(
      (text) => text !== "",
    );
    const text = `${counted(all, "instance")}: ${unhealthy.join(", ")}`;
    return [{ tone: "warn", name, text, page: "services", of: name } as const];
  });
}

/** The verdict of `quorate doctor`, and members that only this browser cannot reach. */
function clusterProblems({ members }: ClusterState, found: Diagnosis | undefined): readonly Problem[] {
  const isReported = (id: string): boolean => found?.members.some((one) => one.id === id && !one.reachable) === true;
  const silent = members.filter(({ id, status }) => status === undefined && !isReported(id));
  const problems: Problem[] = [];
  if (found !== undefined && found.state !== "ok")
    problems.push({ tone: found.state === "bad" ? "bad" : "warn", name: "Cluster", text: found.summary, page: "incident" });
  for (const line of found === undefined ? [] : [...farClockLines(found), ...versionLines(found), ...uncheckedLines(found)])
    problems.push(problemOf(line));
  if (silent.length > 0) {
    const text = `${silent.length === 1 ? "is" : "are"} not responding to this browser.`;
    problems.push({ tone: "warn", name: silent.map(({ name }) => name).join(", "), text, page: "incident" });
  }
  return problems;
}

export function Attention({ cluster }: { readonly cluster: ClusterState }) {
  const { problems, report, isKnown, error } = useWork();
  const all = [...clusterProblems(cluster, diagnosis.value), ...problems].toSorted((a, b) => a.tone.localeCompare(b.tone));
  const notes = [...rotatedAppLines(report), ...expiringAppLines(report)].filter(({ state }) => state === "ok");
  const isHealthy =
    all.length === 0 && cluster.alarms.length === 0 && report.space === undefined && isKnown && diagnosis.value !== undefined;
  return (
    <section class="attention" aria-label="Needs attention">
      {isQuorateError(error) && error.reason === "permissionDenied" ? (
        <Nothing>You do not have permission to see the state of services, locks, queues and rollouts.</Nothing>
      ) : (
        error !== undefined && <Failure error={error} />
      )}
      {isHealthy && (
        <p class="well">
          <Icon name="good" /> No problems with members, services, locks, queues, jobs or rollouts.
        </p>
      )}
      {all.length > 0 && (
        <Paged items={all} what="problem" rows={ROWS}>
          {(shown) => (
            <ul>
              {shown.map((problem) => (
                <Row key={`${problem.page} ${problem.tone} ${problem.name}`} {...problem} />
              ))}
            </ul>
          )}
        </Paged>
      )}
      <Space of={report.space} />
      {isKnown && NAMESPACE === undefined && hasNamespaces.value && report.namespaceFailures === undefined && (
        <Nothing>
          Other <Link to="namespaces">namespaces</Link> were not checked. Each reports its failures in its own overview.
        </Nothing>
      )}
      {notes.map(({ what, found }) => (
        <Nothing key={`${what} ${found}`}>
          For the {what}, {found}.
        </Nothing>
      ))}
      {upgradeHoldLines(report).map(({ what, found }) => (
        <Nothing key={what}>
          The {what} {found}.
        </Nothing>
      ))}
    </section>
  );
}

function Row({ tone, name, text, page, of, namespace }: Problem) {
  const to = of === undefined ? page : `${page}/${nameSegment(of)}`;
  const content = (
    <>
      <Icon name={page} />
      <strong>
        <Name text={name} />
      </strong>
      <span>{text}</span>
    </>
  );
  return (
    <li class={tone}>
      {namespace === undefined ? (
        <Link to={to}>{content}</Link>
      ) : (
        <StoreLink name={namespace} to={to}>
          {content}
        </StoreLink>
      )}
    </li>
  );
}
