/**
 * The incident page: what is wrong, since when, what still works and what to do next, as seen by the responding member, followed by
 * diagnostic details.
 */
import { useRef } from "preact/hooks";
import {
  type Incident as Report,
  type IncidentMember,
  causeText,
  clockSkewText,
  expiringAppLines,
  failingJobsText,
  failingNamespaces,
  failuresText,
  incidentText,
  incompleteLines,
  jobLines,
  revokedAppLines,
  stalledText,
  shortServiceLines,
  unknownServiceLines,
} from "../../diagnosis/incident.ts";
import { KINDS } from "../../core/recipes/locks/holders.ts";
import { isTransient } from "../../core/recipes/retry.ts";
import { type ApiCall, send, storeUrl } from "../api.ts";
import { NAMESPACE, STORE } from "../base.ts";
import { nameSegment } from "../key-value.ts";
import { AsCurl } from "../parts/action.tsx";
import { Alarms } from "../parts/cluster/alarms.tsx";
import { Space } from "../parts/cluster/space.tsx";
import { diagnosed } from "../parts/cluster/diagnosis.ts";
import { namespacesByOutage, splitDown, withOutages } from "../parts/cluster/outages.ts";
import { Command, Commands } from "../parts/commands.tsx";
import { Excerpt } from "../parts/excerpt.tsx";
import { Failure, Nothing, insteadOf } from "../parts/failure.tsx";
import { Icon } from "../parts/icon.tsx";
import { Name } from "../parts/name.tsx";
import { SharedPoll } from "../parts/shared-poll.ts";
import { usePoll } from "../parts/poll.ts";
import { saveFile } from "../parts/save-file.ts";
import { Table } from "../parts/table.tsx";
import { counted, duration, size } from "../parts/units.ts";
import { When } from "../parts/when.tsx";
import { Link } from "../router.tsx";
import { token } from "../state.ts";

const EVERY_MS = 2_000;
/** Services, locks and consumers are polled less often, because there may be thousands. */
const FULL_REPORT_EVERY = 5;
const REPORT: ApiCall = { method: "GET", path: "/v1/incident" };

const sharedPoll = new SharedPoll<Report>();

/** Polls the brief report, and periodically the more expensive full one. The verdict is always the brief one, which covers only the cluster. */
function reader(): (signal: AbortSignal) => Promise<Report> {
  let [count, work] = [0, {} as Partial<Report>];
  return (signal) =>
    sharedPoll.get(
      `incident ${STORE} ${token.value}`,
      async (over) => {
        const [brief, full] = await Promise.all([
          send<Report>({ ...REPORT, path: `${REPORT.path}?brief` }, over),
          count % FULL_REPORT_EVERY === 0 ? send<Report>(REPORT, over) : undefined,
        ]);
        count++;
        if (full !== undefined) work = Object.fromEntries(Object.entries(full).filter(([field]) => ONLY_IN_FULL_REPORT.has(field)));
        return { ...work, ...brief };
      },
      signal,
    );
}

const ONLY_IN_FULL_REPORT: ReadonlySet<string> = new Set<keyof Report>([
  "space",
  "down",
  "downCount",
  "shortServices",
  "unknownServices",
  "failing",
  "held",
  "still",
  "heldQueues",
  "incomplete",
  "jobs",
  "deadLetters",
  "namespaceJobs",
  "namespaceFailures",
  "expiringApps",
  "rotatedApps",
  "revokedApps",
]);

export function Incident() {
  const read = useRef<ReturnType<typeof reader>>();
  const { last, error } = usePoll((read.current ??= reader()), EVERY_MS);
  const report = last === undefined ? undefined : withOutages(diagnosed(last));
  const lastResponseMs = useRef(0);
  if (error === undefined && report !== undefined) lastResponseMs.current = Date.now();
  if (report === undefined && error === undefined) return insteadOf({}, "the report") ?? null;
  return (
    <>
      {error !== undefined && (isTransient(error) ? <Unreachable sinceMs={lastResponseMs.current} /> : <Failure error={error} />)}
      {report !== undefined && (
        <>
          {error === undefined ? (
            <Verdict report={report} />
          ) : (
            report.time !== undefined && (
              <Nothing>
                What follows is from <When ms={report.time} />.
              </Nothing>
            )
          )}
          <Details report={report} />
        </>
      )}
    </>
  );
}

/** Shown when this browser cannot reach any member. */
function Unreachable({ sinceMs }: { readonly sinceMs: number }) {
  return (
    <section class="verdict bad" aria-label="What is wrong">
      <p role="alert">
        <Icon name="incident" />
        <strong>No member answers this browser.</strong>
      </p>
      <dl>
        {sinceMs > 0 && (
          <>
            <dt>Since</dt>
            <dd>
              <When ms={sinceMs} />
            </dd>
          </>
        )}
        <dt>What still works</dt>
        <dd>Unknown from here. Programs that reach a majority of the members notice nothing.</dd>
        <dt>What to do</dt>
        <dd>
          <ol>
            <li>Check that this computer reaches {new URL(STORE).host}: its network, a VPN, a tunnel.</li>
            <li>
              On the machine of a member, run <Command text="quorate doctor" />. It prints what this page shows.
            </li>
          </ol>
        </dd>
      </dl>
    </section>
  );
}

/** In a healthy cluster, application problems other than outages are shown as warnings. */
const STATES = { ok: "warn", warning: "warn", bad: "bad" } as const;

const unusableText = (count: number): string => `${counted(count, "service has", "services have")} no usable instance`;
const failingText = (count: number): string => counted(count, "instance fails its check", "instances fail their checks");
const standingText = (count: number): string => counted(count, "consumer stands still", "consumers stand still");
const countJobs = ({ jobs, namespaceJobs = [] }: Report): number => namespaceJobs.reduce((sum, { count }) => sum + count, jobs?.count ?? 0);

/** A token that nobody sends is only a note. */
const endingTokens = (report: Report) => expiringAppLines(report).filter(({ state }) => state !== "ok");

/** Problems of the applications that use the store. */
function applicationProblems(report: Report): readonly string[] {
  const { down, failing, held, still } = report;
  const others = failingNamespaces(report).filter((one) => failuresText({ ...one, jobs: 0 }) !== "").length;
  const deadlocked = held?.first.filter(({ deadlock }) => deadlock).length ?? 0;
  const revokedApps = (onlyJobs: boolean) =>
    revokedAppLines({ revokedApps: (report.revokedApps ?? []).filter((one) => (one.onlyJobs ?? false) === onlyJobs) });
  return [
    ...(down === undefined || down.count === 0 ? [] : [unusableText(down.count)]),
    ...(report.shortServices === undefined
      ? []
      : [`${counted(report.shortServices.count, "service has", "services have")} too few instances`]),
    ...(report.space === undefined ? [] : [`${counted(report.space.length, "store is", "stores are")} short of space`]),
    ...unknownServiceLines(report).map(({ what }) => `callers ask for ${what}`),
    ...incompleteLines(report).map(({ what }) => `not all ${what} were examined`),
    ...(failing === undefined || failing.count === 0 ? [] : [failingText(failing.count)]),
    ...(deadlocked === 0 ? [] : [`${counted(deadlocked, "lock")} ${deadlocked === 1 ? "is" : "are"} in a deadlock`]),
    ...(still === undefined || still.count === 0 ? [] : [standingText(still.count)]),
    ...(countJobs(report) === 0 ? [] : [failingJobsText(countJobs(report))]),
    ...(report.deadLetters === undefined ? [] : [`${counted(report.deadLetters.count, "queue has", "queues have")} dead letters`]),
    ...(others === 0 ? [] : [`${counted(others, "namespace has", "namespaces have")} dead letters or unhealthy services`]),
    ...new Set([...revokedApps(false), ...endingTokens(report)].map(({ what }) => `${what} needs a new token`)),
    ...revokedApps(true).map(({ what }) => `${what} needs to sync its jobs`),
  ];
}

const LIST = new Intl.ListFormat("en");

function Verdict({ report }: { readonly report: Report }) {
  const { state, summary, since, works, next, members, seenBy, time } = report;
  const troubles = state === "ok" ? applicationProblems(report) : [];
  const isWell = state === "ok" && troubles.length === 0;
  return (
    <section class={`verdict ${isWell ? "good" : STATES[state]}`} aria-label="What is wrong">
      <p role="status">
        <Icon name={isWell ? "good" : "incident"} />
        <strong>{troubles.length === 0 ? summary : `The cluster works, but ${LIST.format(troubles)}.`}</strong>
      </p>
      {state !== "ok" && (
        <dl>
          {since !== undefined && (
            <>
              <dt>Since</dt>
              <dd>
                <When ms={since} /> <small>{duration(Math.max(0, Math.round((time - since) / 1_000)))} ago</small>
              </dd>
            </>
          )}
          <dt>What still works</dt>
          <dd>
            <Commands text={works} store={storeUrl(NAMESPACE)} />
          </dd>
          <dt>What to do</dt>
          <dd>
            <ol>
              {next.map((step) => (
                <li key={step}>
                  <Commands text={step} />
                </li>
              ))}
            </ol>
          </dd>
        </dl>
      )}
      <div class="bar">
        <button type="button" class={isWell ? "" : "primary"} onClick={() => save(report)}>
          Save as a file
        </button>
        <AsCurl call={REPORT} />
        <small class="apart">
          as seen by <Name text={members.find(({ id }) => id === seenBy)?.name ?? "the member that answers"} /> at <When ms={time} />
        </small>
      </div>
    </section>
  );
}

function save(report: Report): void {
  const at = new Date(report.time);
  saveFile(`incident-${at.toISOString().slice(0, 19).replaceAll(":", "")}.txt`, incidentText(report));
}

function Details({ report }: { readonly report: Report }) {
  const { members, alarms, down, failing, held, still, incomplete } = report;
  const isQuiet = incomplete === undefined && [down, failing, held, still].every((list) => list?.count === 0);
  const { asked, unasked } = splitDown(report);
  return (
    <>
      {alarms.length > 0 && (
        <Alarms
          of={{
            alarms: alarms.map(({ member, alarm }) => ({ memberID: member, alarm: alarm.toUpperCase() })),
            members: members.map(({ id, name }) => ({ id, name, problems: [] })),
          }}
        />
      )}
      <Space of={report.space} />
      <UnusableServices title={`${counted(asked.count, "service is", "services are")} down`} list={asked} />
      <h2>Members</h2>
      <Members members={members} />
      <Failures report={report} />
      {incompleteLines(report).map(({ what, found }) => (
        <Nothing key={found}>
          The report of {what} is incomplete: {found}.
        </Nothing>
      ))}
      {isQuiet && <Nothing>No health check fails, no lock has been held for long, and no consumer stands still.</Nothing>}
      {failing !== undefined && failing.count > 0 && (
        <>
          <h2>{failingText(failing.count)}</h2>
          <Table label="Failing instances" columns={["Instance", "Status", "What the check says", "Since"]}>
            {failing.first.map(({ service, id, status, output, since }) => (
              <tr key={`${service}/${id}`} data-failing={`${service}/${id}`}>
                <th scope="row">
                  <Link to={`services/${nameSegment(service)}`}>
                    <Name text={service} />
                  </Link>{" "}
                  <Name text={id} />
                </th>
                <td>
                  <span class={`tag ${status === "critical" ? "bad" : "warn"}`}>{status}</span>
                </td>
                <td class="long">{output === "" ? <span class="nothing">reported by the instance</span> : <Excerpt text={output} />}</td>
                <td>{since === undefined ? "unknown" : <When ms={since} />}</td>
              </tr>
            ))}
          </Table>
          <More list={failing} pages={["services"]} />
        </>
      )}
      {held !== undefined && held.count > 0 && (
        <>
          <h2>{counted(held.count, "lock is held for long", "locks are held for long")}</h2>
          <Table label="Locks held for long" columns={["Name", "Held by", "Since", "Waiting"]}>
            {held.first.map(({ kind, name, owner, since, waiting, deadlock }) => (
              <tr key={`${kind}/${name}/${owner}`} data-held={name}>
                <th scope="row">
                  <Link to="locks">
                    <Name text={name} />
                  </Link>
                  <small> {KINDS[kind]}</small>
                </th>
                <td>
                  <Name text={owner} />
                </td>
                <td>
                  <When ms={since} />
                </td>
                <td>
                  {waiting === 0 ? "nobody" : <span class={`tag ${deadlock ? "bad" : "warn"}`}>{waiting.toLocaleString("en")}</span>}
                  {deadlock && " deadlock"}
                </td>
              </tr>
            ))}
          </Table>
          <More list={held} pages={["locks"]} />
        </>
      )}
      {still !== undefined && still.count > 0 && (
        <>
          <h2>{standingText(still.count)}</h2>
          <Table label="Consumers that stand still" columns={["Of", "What happens", "Since"]}>
            {still.first.map(({ kind, name, consumer, behind, since }) => (
              <tr key={`${kind}/${name}/${consumer}`} data-still={name}>
                <th scope="row">
                  {kind === "topics" ? (
                    <Name text={name} />
                  ) : (
                    <Link to={`${kind}/${nameSegment(name)}`}>
                      <Name text={name} />
                    </Link>
                  )}
                  <small> {kind === "config" ? "configuration" : kind.slice(0, -1)}</small>
                </th>
                <td class="long">
                  <Name text={stalledText(kind, consumer, behind)} />
                </td>
                <td>{since === undefined ? "unknown" : <When ms={since} />}</td>
              </tr>
            ))}
          </Table>
          <More list={still} pages={["queues", "config"]} />
        </>
      )}
      {report.heldQueues !== undefined && (
        <>
          <h2>Queues that wait for their condition</h2>
          <Table label="Queues that wait for their condition" columns={["Queue", "Waits for", { number: "Messages" }]}>
            {report.heldQueues.first.map(({ name, waitsFor, behind }) => (
              <tr key={name}>
                <th scope="row">
                  <Link to={`queues/${nameSegment(name)}`}>
                    <Name text={name} />
                  </Link>
                </th>
                <td class="long">
                  <Name text={waitsFor} />
                </td>
                <td class="number">{behind.toLocaleString("en")}</td>
              </tr>
            ))}
          </Table>
          <More list={report.heldQueues} pages={["queues"]} />
        </>
      )}
      <UnusableServices title={`${unusableText(unasked.count)}, and no known caller`} list={unasked} />
    </>
  );
}

function UnusableServices({ title, list }: { readonly title: string; readonly list: NonNullable<Report["down"]> }) {
  if (list.count === 0) return null;
  return (
    <>
      <h2>{title}</h2>
      <Table label={title} columns={["Service", "State", "Since"]}>
        {list.first.map(({ service, since, ...state }) => (
          <tr key={service} data-unusable={service}>
            <th scope="row">
              <Link to={`services/${nameSegment(service)}`}>
                <Name text={service} />
              </Link>
            </th>
            <td>{causeText(state)}</td>
            <td>{since === undefined ? "unknown" : <When ms={since} />}</td>
          </tr>
        ))}
      </Table>
      <More list={list} pages={["services"]} />
    </>
  );
}

function Failures({ report }: { readonly report: Report }) {
  const { jobs, deadLetters } = report;
  const lines = [
    ...revokedAppLines(report),
    ...endingTokens(report),
    ...jobLines(report),
    ...shortServiceLines(report),
    ...unknownServiceLines(report),
  ];
  const rows = [
    ...namespacesByOutage(report).map((one) => [`namespace ${one.namespace}`, failuresText(one)] as const),
    ...lines.map(({ what, found }) => [what, found] as const),
  ];
  if (rows.length === 0) return null;
  return (
    <>
      <h2>Jobs, queues and apps with a problem</h2>
      <Table label="Jobs, queues and apps with a problem" columns={["Name", "Problem"]}>
        {rows.map(([title, problem]) => (
          <tr key={`${title} ${problem}`}>
            <th scope="row" class="long">
              <Name text={title} />
            </th>
            <td class="long">
              <Excerpt text={problem} />
            </td>
          </tr>
        ))}
      </Table>
      {jobs !== undefined && <More list={jobs} pages={["jobs", "schedules", "queues"]} />}
      {deadLetters !== undefined && <More list={deadLetters} pages={["queues"]} />}
    </>
  );
}

const TITLES = { services: "Services", locks: "Locks", jobs: "Jobs", schedules: "Schedules", queues: "Queues", config: "Configuration" };

interface MoreProps {
  readonly list: { readonly count: number; readonly first: readonly unknown[] };
  /** Where the others are listed. */
  readonly pages: readonly (keyof typeof TITLES)[];
}

function More({ list: { count, first }, pages }: MoreProps) {
  if (count <= first.length) return null;
  return (
    <Nothing>
      and {counted(count - first.length, "more", "more")}. See{" "}
      {pages.map((page, at) => (
        <span key={page}>
          {at > 0 && ", "}
          <Link to={page}>{TITLES[page]}</Link>
        </span>
      ))}
      .
    </Nothing>
  );
}

function Members({ members }: Pick<Report, "members">) {
  return (
    <Table
      label="Members"
      columns={[
        "Name",
        "State",
        "Last seen",
        { number: "Lag" },
        { number: "Used disk" },
        { number: "Free disk" },
        { number: "Slowest write" },
        "Clock",
        "Version",
      ]}
    >
      {members.map((member) => (
        <Member key={member.id} member={member} />
      ))}
    </Table>
  );
}

const DASH = "–";

function Member({ member }: { readonly member: IncidentMember }) {
  const { name, role, reachable, problem, since, version, lag, diskBytes, freeBytes, slowestWriteMs, aheadMs } = member;
  return (
    <tr data-member={name} data-reachable={reachable}>
      <th scope="row">
        <Name text={name} />
      </th>
      <td>
        <span class={`tag ${reachable ? (role === "leader" ? "good" : "") : "bad"}`}>{reachable ? role : "not reachable"}</span>
        {problem !== undefined && (
          <small>
            <Excerpt text={problem} />
          </small>
        )}
      </td>
      <td>{reachable ? "now" : since === undefined ? "never" : <When ms={since} />}</td>
      <td class="number">{lag?.toLocaleString("en") ?? DASH}</td>
      <td class="number">{diskBytes === undefined ? DASH : size(diskBytes)}</td>
      <td class="number">{freeBytes === undefined ? DASH : size(freeBytes)}</td>
      <td class="number">{slowestWriteMs === undefined ? DASH : `${slowestWriteMs.toLocaleString("en")} ms`}</td>
      <td>{aheadMs === undefined ? DASH : clockSkewText(aheadMs)}</td>
      <td>{version ?? DASH}</td>
    </tr>
  );
}
