/** Leases with their remaining time and their keys. */
import { useState } from "preact/hooks";
import { v3Read, send } from "../api.ts";
import { bytesOf, keySegment, shown } from "../key-value.ts";
import { AsCurl } from "../parts/action.tsx";
import { EndLease } from "../parts/keys/end-lease.tsx";
import { Empty, Failure, Nothing, insteadOf } from "../parts/failure.tsx";
import { LeaseLink, RemainingTtl, leaseHex, readLeaseStatus, cachedLeaseStatus } from "../parts/keys/lease-countdown.tsx";
import { Name } from "../parts/name.tsx";
import { ROWS } from "../parts/paged.tsx";
import { usePoll } from "../parts/poll.ts";
import { Table } from "../parts/table.tsx";
import { counted, duration } from "../parts/units.ts";
import { Link, goTo } from "../router.tsx";
import { token } from "../state.ts";

const EVERY_MS = 3_000;
const LEASES = v3Read("lease/leases");

/** Paths: `leases` and `leases/ID`, with a hexadecimal ID. */
export function Leases({ rest }: { readonly rest: string }) {
  if (rest === "") return <AllLeases />;
  if (!/^[0-9a-f]{1,16}$/i.test(rest))
    return <Failure error={new Error(`${rest} is not a lease ID. Lease IDs are hexadecimal numbers.`)} />;
  return <OneLease key={rest} id={BigInt.asIntN(64, BigInt(`0x${rest}`)).toString()} />;
}

/** Up to this many leases are all loaded, and sorted by expiry. */
const SORTED_MAX = 5 * ROWS;

/** Each lease needs its own request, partly answered from a cache. So of many leases, only one page is loaded. @param wanted page, from 0 */
async function leasesNow(wanted: number, signal: AbortSignal) {
  const { leases = [] } = await send<{ readonly leases?: readonly { readonly ID: string }[] }>(LEASES, signal);
  const page = Math.min(wanted, Math.max(0, Math.ceil(leases.length / ROWS) - 1)); // many may have expired
  const pageOf = <T,>(all: readonly T[]): T[] => all.slice(page * ROWS, (page + 1) * ROWS);
  const isSorted = leases.length <= SORTED_MAX;
  const requests = (isSorted ? leases : pageOf(leases)).map(async ({ ID }) => ({ id: ID, status: await cachedLeaseStatus(ID, signal) }));
  const rows = (await Promise.all(requests)).filter(({ status }) => status.endsMs !== undefined);
  return { page, count: leases.length, rows: isSorted ? pageOf(rows.toSorted((a, b) => a.status.endsMs! - b.status.endsMs!)) : rows };
}

function AllLeases() {
  const [wanted, setPage] = useState(0);
  const polled = usePoll((signal) => leasesNow(wanted, signal), EVERY_MS, wanted);
  const { value, error } = polled;
  if (value === undefined) return insteadOf(polled, "leases");
  const { page } = value;
  const from = page * ROWS;
  return (
    <>
      {error !== undefined && <Failure error={error} />}
      {value.count === 0 ? (
        <Empty example="quorate lease grant 60">
          {token.value === "" ? "There are no leases." : "There are no leases whose keys you may read."}
        </Empty>
      ) : (
        <Table label="Leases" columns={["Lease", "Expires in", { number: "Keys" }, "Key names", { hidden: "Actions" }]}>
          {value.rows.map(({ id, status }) => (
            <tr key={id} data-lease={leaseHex(id)}>
              <th scope="row" class="mono">
                <LeaseLink id={id} />
              </th>
              <td>
                <RemainingTtl status={status} />
              </td>
              <td class="number">{status.keys.length.toLocaleString("en")}</td>
              <td class="mono long">
                {status.keys[0] !== undefined && <KeyLink name={status.keys[0]} />}
                {status.keys.length > 1 && <small> and {counted(status.keys.length - 1, "more", "more")}</small>}
              </td>
              <td class="does">
                <Revoke id={id} />
              </td>
            </tr>
          ))}
        </Table>
      )}
      <div class="bar">
        {value.count > ROWS && (
          <>
            <button disabled={page === 0} onClick={() => setPage(page - 1)}>
              Previous
            </button>
            <button disabled={from + ROWS >= value.count} onClick={() => setPage(page + 1)}>
              Next
            </button>
          </>
        )}
        <span class="nothing">
          {value.count > ROWS && `${from + 1} to ${Math.min(from + ROWS, value.count)} of `}
          {counted(value.count, "lease")}
          {value.count > SORTED_MAX && ", too many to sort by expiry"}
        </span>
        <AsCurl call={LEASES} />
      </div>
    </>
  );
}

function OneLease({ id }: { readonly id: string }) {
  const polled = usePoll((signal) => readLeaseStatus(id, signal), EVERY_MS);
  const { value: status, error } = polled;
  const hex = leaseHex(id);
  if (status === undefined) return insteadOf(polled, "the lease");
  return (
    <>
      <p class="path mono">
        <Link to="leases">all leases</Link>
        <strong>{hex}</strong>
      </p>
      {error !== undefined && <Failure error={error} />}
      {status.endsMs === undefined ? (
        <Nothing>There is no lease with this ID. If there was one, it has expired or was revoked, and its keys were deleted.</Nothing>
      ) : (
        <>
          <dl class="line">
            <div>
              <dt>Expires in</dt>
              <dd>
                <RemainingTtl status={status} />
              </dd>
            </div>
            <div>
              <dt>Time to live</dt>
              <dd>{duration(status.grantedSeconds)}</dd>
            </div>
          </dl>
          {status.keys.length === 0 ? (
            <Nothing>
              {token.value === "" ? "No keys are attached to this lease." : "No keys that you may read are attached to this lease."}
            </Nothing>
          ) : (
            <Table label="Keys" columns={["Key"]}>
              {status.keys.map((key) => (
                <tr key={key}>
                  <th scope="row" class="mono long">
                    <KeyLink name={key} />
                  </th>
                </tr>
              ))}
            </Table>
          )}
          <div class="bar">
            <Revoke id={id} />
            <AsCurl call={v3Read("lease/timetolive", { ID: id, keys: true })} />
          </div>
        </>
      )}
    </>
  );
}

function KeyLink({ name }: { readonly name: string }) {
  const key = bytesOf(name);
  return (
    <Link to={`keys/key/${keySegment(key)}`}>
      <Name text={shown(key)} />
    </Link>
  );
}

function Revoke({ id }: { readonly id: string }) {
  const hex = leaseHex(id);
  return (
    <EndLease
      id={id}
      trigger="Revoke …"
      title={`Revoke lease ${hex}?`}
      label="Revoke"
      done={`Revoked lease ${hex}.`}
      onDone={() => goTo("leases")}
    >
      Clients that keep the lease alive get an error at the next renewal.
    </EndLease>
  );
}
