/** Locks, elections, read-write locks, semaphores and barriers, with their holders and waiters. */
import { useMemo, useState } from "preact/hooks";
import {
  KINDS,
  type Kind,
  type Line as AnyLine,
  type Place as AnyPlace,
  type Wait,
  linesOf,
  waitsIn,
  whoIs,
} from "../../core/recipes/locks/holders.ts";
import { actIfUnchanged } from "../api.ts";
import { base64Of, placeOf } from "../key-value.ts";
import { Confirm } from "../parts/action.tsx";
import { EndLease } from "../parts/keys/end-lease.tsx";
import { Empty, Failure, Nothing, insteadOf } from "../parts/failure.tsx";
import { Filter } from "../parts/filter.tsx";
import { LeaseCountdown, LeaseLink } from "../parts/keys/lease-countdown.tsx";
import { Name, inText } from "../parts/name.tsx";
import { Paged } from "../parts/paged.tsx";
import { Table } from "../parts/table.tsx";
import { counted } from "../parts/units.ts";
import { type StoredKey, useKeys } from "../parts/keys/use-keys.ts";
import { Link } from "../router.tsx";

type Line = AnyLine<StoredKey>;
type Place = AnyPlace<StoredKey>;

/** Maximum number of blocked holders listed. */
const CHAINS_MAX = 20;
const ALL_KINDS = Object.keys(KINDS) as Kind[];
/** All at one revision, because deadlocks span several locks. */
const PREFIXES = ALL_KINDS.map((kind) => `/quorate/${kind}/`);

export function Locks() {
  const [wanted, setWanted] = useState("");
  const polled = useKeys(PREFIXES);
  const { value, error } = polled;
  const queues = useMemo(() => (value?.keys ?? []).flatMap((keys, at) => linesOf(ALL_KINDS[at]!, keys)), [value]);
  const { rings, chains } = useMemo(() => waitsIn(queues), [queues]);
  if (value === undefined) return insteadOf(polled, "locks");
  // Contended locks come first: they are the reason to open this page.
  const found = queues
    .filter((line) => isFound(line, wanted))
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
          {chains.slice(0, CHAINS_MAX).map((wait) => (
            <p key={`${wait.who.session} ${wait.line.name} ${wait.whom.session}`}>
              <Name text={whoIs(wait.who)} /> is blocking others while it waits for <Name text={wait.line.name} />, held by{" "}
              <Name text={whoIs(wait.whom)} />.
            </p>
          ))}
          {chains.length > CHAINS_MAX && <p>and {counted(chains.length - CHAINS_MAX, "more", "more")}</p>}
        </section>
      )}
      {queues.length > 0 && <Filter label="Name, owner or session" value={wanted} onInput={setWanted} />}
      {queues.length === 0 && (
        <Empty example="quorate lock deploy -- ./deploy.sh">There are no locks, elections, semaphores or barriers.</Empty>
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
              {groupByQueue(parts).map(({ line, places }) => (
                <QueueRows key={`${line.kind}/${line.name}`} line={line} places={places} />
              ))}
            </Table>
          )}
        </Paged>
      )}
    </>
  );
}

const isWaitedFor = ({ places }: Line): boolean => places.some(({ holds }) => !holds);
const byName = (a: Line, b: Line): number => a.name.localeCompare(b.name, "en", { numeric: true });

const waitText = ({ who, whom, line }: Wait): string =>
  `${inText(whoIs(who))} is waiting for ${inText(line.name)}, held by ${inText(whoIs(whom))}`;

function isFound({ name, places }: Line, wanted: string): boolean {
  return name.includes(wanted) || places.some(({ owner, session }) => owner.includes(wanted) || session.includes(wanted));
}

/** A participant with its wait queue. Pagination is by participant, because one lock can have thousands of waiters. */
interface Part {
  readonly line: Line;
  readonly at: number;
}

const partsOf = (line: Line): Part[] => line.places.map((_, at) => ({ line, at }));

/** Groups the participants of a page by wait queue. */
function groupByQueue(parts: readonly Part[]): { readonly line: Line; readonly places: readonly number[] }[] {
  const places = new Map<Line, number[]>();
  for (const { line, at } of parts) places.set(line, [...(places.get(line) ?? []), at]);
  return [...places].map(([line, own]) => ({ line, places: own }));
}

function QueueRows({ line, places }: { readonly line: Line; readonly places: readonly number[] }) {
  const { kind, name } = line;
  const holding = line.places.filter(({ holds }) => holds).length;
  return (
    <tbody data-line={`${kind}/${name}`}>
      {places.map((at, row) => {
        const place = line.places[at]!;
        return (
          <tr key={place.stored.key} data-place={place.holds ? "holder" : "waiting"} data-session={place.session}>
            {row === 0 && (
              <th scope="rowgroup" rowSpan={places.length}>
                <span class="mono">
                  <Name text={name} />
                </span>
                <small>
                  {KINDS[kind]}
                  {line.limit !== undefined && ` of ${line.limit}`}
                </small>
              </th>
            )}
            <td>
              {place.holds ? <span class="tag good">{HOLDS[kind]}</span> : <span class="tag">{`waiting #${at - holding + 1}`}</span>}{" "}
              {place.wants}
            </td>
            <td>
              <Name text={place.owner} />
            </td>
            <td class="mono">{place.stored.lease !== undefined && <LeaseLink id={place.stored.lease} />}</td>
            <td class="number">
              <Link to={`keys/key/${placeOf(place.stored.key)}`}>{place.number}</Link>
            </td>
            <td>{place.stored.lease === undefined ? "never" : <LeaseCountdown id={place.stored.lease} />}</td>
            <td class="does">{kind === "barriers" ? <Open name={name} place={place} /> : <EndSession place={place} />}</td>
          </tr>
        );
      })}
    </tbody>
  );
}

const HOLDS: Readonly<Record<Kind, string>> = { locks: "holder", elections: "leader", rw: "holder", sem: "holder", barriers: "closed" };

/** Ends a session by revoking its lease: the next waiter gets each lock, and writes guarded by the old fence fail. */
function EndSession({ place }: { readonly place: Place }) {
  const { lease } = place.stored;
  if (lease === undefined) return null;
  const who = inText(whoIs(place));
  return (
    <EndLease id={lease} ask="End session …" title={`End the session of ${who}?`} label="End session" done={`Ended the session of ${who}.`}>
      It loses its locks and its places in queues. The next waiter takes over, and guarded writes of this session fail.
    </EndLease>
  );
}

/** Opens the barrier, unless it has been reopened and closed again since it was displayed. */
function Open({ name, place }: { readonly name: string; readonly place: Place }) {
  const key = base64Of(place.stored.key);
  return (
    <Confirm
      ask="Open …"
      title={`Open the barrier ${inText(name)}?`}
      label="Open"
      call={actIfUnchanged(key, place.stored.revision, { request_delete_range: { key } })}
      done={`Opened the barrier ${inText(name)}.`}
    >
      All waiting clients continue immediately.
    </Confirm>
  );
}
