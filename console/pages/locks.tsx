/** Locks, elections, read-write locks, semaphores and barriers, with their holders and waiters. */
import { useMemo, useState } from "preact/hooks";
import {
  KINDS,
  type Kind,
  type WaitQueueState as AnyQueue,
  type Participant as AnyParticipant,
  type Wait,
  waitQueuesOf,
  waitsIn,
  displayName,
} from "../../core/recipes/locks/holders.ts";
import { base64Of, keySegment } from "../key-value.ts";
import { Confirm } from "../parts/action.tsx";
import { EndLease } from "../parts/keys/end-lease.tsx";
import { Empty, Failure, Nothing, insteadOf } from "../parts/failure.tsx";
import { Filter } from "../parts/filter.tsx";
import { LeaseCountdown, LeaseLink } from "../parts/keys/lease-countdown.tsx";
import { Name, inText } from "../parts/name.tsx";
import { Paged } from "../parts/paged.tsx";
import { writeIfSame } from "../parts/recipes/write-if-same.ts";
import { Table } from "../parts/table.tsx";
import { type StoredKey, useKeys } from "../parts/keys/use-keys.ts";
import { Link } from "../router.tsx";

type WaitQueue = AnyQueue<StoredKey>;
type Participant = AnyParticipant<StoredKey>;

/** Blocked holders per page. */
const CHAIN_ROWS = 20;
const ALL_KINDS = Object.keys(KINDS) as Kind[];
/** All at one revision, because deadlocks span several locks. */
const PREFIXES = ALL_KINDS.map((kind) => `/quorate/${kind}/`);

export function Locks() {
  const [wanted, setWanted] = useState("");
  const polled = useKeys(PREFIXES);
  const { value, error } = polled;
  const queues = useMemo(() => (value?.keys ?? []).flatMap((keys, at) => waitQueuesOf(ALL_KINDS[at]!, keys)), [value]);
  const { rings, chains } = useMemo(() => waitsIn(queues), [queues]);
  if (value === undefined) return insteadOf(polled, "locks");
  // Contended locks come first: they are the reason to open this page.
  const found = queues
    .filter((queue) => isFound(queue, wanted))
    .toSorted((a, b) => Number(isWaitedFor(b)) - Number(isWaitedFor(a)) || byName(a, b));
  return (
    <>
      {error !== undefined && <Failure error={error} />}
      {rings.map((ring) => (
        <p key={ring.map(({ who }) => who.session).join()} class="failure" role="alert">
          <span>
            <strong>Deadlock.</strong> {ring.map(waitText).join("; ")}. End one of these sessions to resolve it.
          </span>
        </p>
      ))}
      {chains.length > 0 && (
        <section aria-label="Blocked holders" class="notice">
          <Paged items={chains} what="blocked holder" rows={CHAIN_ROWS}>
            {(shown) =>
              shown.map((wait) => (
                <p key={`${wait.who.session} ${wait.queue.name} ${wait.whom.session}`}>
                  <Name text={displayName(wait.who)} /> is blocking others while it waits for <Name text={wait.queue.name} />, held by{" "}
                  <Name text={displayName(wait.whom)} />.
                </p>
              ))
            }
          </Paged>
        </section>
      )}
      {queues.length > 0 && <Filter label="Name, owner or session" value={wanted} onInput={setWanted} />}
      {queues.length === 0 && (
        <Empty example="quorate lock deploy -- ./deploy.sh">There are no locks, elections, semaphores or barriers of Quorate's API.</Empty>
      )}
      {queues.length > 0 && found.length === 0 && <Nothing>No matches among {queues.length}.</Nothing>}
      {found.length > 0 && (
        <Paged items={found.flatMap(partsOf)} what="holder or waiter" many="holders and waiters">
          {(parts) => (
            <Table
              label="Locks"
              hasBodies
              columns={["Name", "State", "Owner", "Session", { number: "Fence" }, "Expires in", { hidden: "Actions" }]}
            >
              {groupByQueue(parts).map(({ queue, positions }) => (
                <QueueRows key={`${queue.kind}/${queue.name}`} queue={queue} positions={positions} />
              ))}
            </Table>
          )}
        </Paged>
      )}
      <Nothing>
        The locks and elections of etcd's API are ordinary keys under any name. They are listed with their <Link to="leases">leases</Link>.
      </Nothing>
    </>
  );
}

const isWaitedFor = ({ participants }: WaitQueue): boolean => participants.some(({ holds }) => !holds);
const byName = (a: WaitQueue, b: WaitQueue): number => a.name.localeCompare(b.name, "en", { numeric: true });

const waitText = ({ who, whom, queue }: Wait): string =>
  `${inText(displayName(who))} is waiting for ${inText(queue.name)}, held by ${inText(displayName(whom))}`;

function isFound({ name, participants }: WaitQueue, wanted: string): boolean {
  return name.includes(wanted) || participants.some(({ owner, session }) => owner.includes(wanted) || session.includes(wanted));
}

/** A participant with its wait queue. Pagination is by participant, because one lock can have thousands of waiters. */
interface Part {
  readonly queue: WaitQueue;
  readonly at: number;
}

const partsOf = (queue: WaitQueue): Part[] => queue.participants.map((_, at) => ({ queue, at }));

/** Groups the participants of a page by wait queue. */
function groupByQueue(parts: readonly Part[]): { readonly queue: WaitQueue; readonly positions: readonly number[] }[] {
  const positions = new Map<WaitQueue, number[]>();
  for (const { queue, at } of parts) positions.set(queue, [...(positions.get(queue) ?? []), at]);
  return [...positions].map(([queue, group]) => ({ queue, positions: group }));
}

function QueueRows({ queue, positions }: { readonly queue: WaitQueue; readonly positions: readonly number[] }) {
  const { kind, name } = queue;
  const holding = queue.participants.filter(({ holds }) => holds).length;
  return (
    <tbody data-line={`${kind}/${name}`}>
      {positions.map((at, row) => {
        const participant = queue.participants[at]!;
        return (
          <tr key={participant.stored.key} data-place={participant.holds ? "holder" : "waiting"} data-session={participant.session}>
            {row === 0 && (
              <th scope="rowgroup" rowSpan={positions.length}>
                <span class="mono">
                  <Name text={name} />
                </span>
                <small>
                  {KINDS[kind]}
                  {queue.limit !== undefined && ` of ${queue.limit}`}
                </small>
              </th>
            )}
            <td>
              {participant.holds ? <span class="tag good">{HOLDS[kind]}</span> : <span class="tag">{`waiting #${at - holding + 1}`}</span>}{" "}
              {participant.wants}
            </td>
            <td>
              <Name text={participant.owner} />
            </td>
            <td class="mono">{participant.stored.lease !== undefined && <LeaseLink id={participant.stored.lease} />}</td>
            <td class="number">
              <Link to={`keys/key/${keySegment(participant.stored.key)}`}>{participant.number}</Link>
            </td>
            <td>{participant.stored.lease === undefined ? "never" : <LeaseCountdown id={participant.stored.lease} />}</td>
            <td class="does">
              {kind === "barriers" ? <Open name={name} participant={participant} /> : <EndSession participant={participant} />}
            </td>
          </tr>
        );
      })}
    </tbody>
  );
}

const HOLDS: Readonly<Record<Kind, string>> = { locks: "holder", elections: "leader", rw: "holder", sem: "holder", barriers: "closed" };

/** Ends a session by revoking its lease: the next waiter gets each lock, and writes guarded by the old fence fail. */
function EndSession({ participant }: { readonly participant: Participant }) {
  const { lease } = participant.stored;
  if (lease === undefined) return null;
  const who = inText(displayName(participant));
  return (
    <EndLease
      id={lease}
      trigger="End session …"
      title={`End the session of ${who}?`}
      label="End session"
      done={`Ended the session of ${who}.`}
    >
      It loses its locks and its places in queues. The next waiter takes over, and guarded writes of this session fail.
    </EndLease>
  );
}

function barrierText(stored: StoredKey): string {
  const owner = waitQueuesOf("barriers", [stored])[0]?.participants[0]?.owner;
  return owner ? `closed by ${inText(owner)}` : "closed";
}

/** Opens the barrier, unless it has been reopened and closed again since it was displayed. */
function Open({ name, participant }: { readonly name: string; readonly participant: Participant }) {
  const key = base64Of(participant.stored.key);
  return (
    <Confirm
      trigger="Open …"
      title={`Open the barrier ${inText(name)}?`}
      label="Open"
      call={writeIfSame(participant.stored, barrierText, { request_delete_range: { key } })}
      done={`Opened the barrier ${inText(name)}.`}
    >
      All waiting clients continue immediately.
    </Confirm>
  );
}
