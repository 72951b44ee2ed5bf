/** The namespaces with their usage and limits, and links to their consoles. Only administrators of the cluster can list them. */
import { useEffect } from "preact/hooks";
import { type FailureCounts, failuresText } from "../../diagnosis/incident.ts";
import { NAMESPACE } from "../base.ts";
import { Empty, Failure, insteadOf } from "../parts/failure.tsx";
import { DEFAULT_STORE, type ListedNamespace, type NamespacePage, listNamespaces, statusOf } from "../parts/namespaces/namespaces.ts";
import { StoreLink } from "../parts/namespaces/store-link.tsx";
import { NextPart, partAfter } from "../parts/next-part.tsx";
import { usePoll } from "../parts/poll.ts";
import { type Column, Table } from "../parts/table.tsx";
import { size } from "../parts/units.ts";
import { token } from "../state.ts";

const ROWS = 25;
const EVERY_MS = 3_000;
const COLUMNS: readonly Column[] = [
  "Namespace",
  "State",
  { number: "Keys" },
  { number: "Size" },
  { number: "Leases" },
  { number: "Watches" },
  { number: "Rate limit" },
  "Logins",
];

/** Usage by name, where the list has none. It is read only once, because on Workers each request wakes a namespace. */
const usage = new Map<string, ListedNamespace>();
token.subscribe(() => usage.clear());

async function pageAfter(after: string, signal: AbortSignal): Promise<NamespacePage> {
  const { namespaces, more } = await listNamespaces(after, ROWS, signal);
  const withUsage = namespaces.map(async (listed) => {
    if (listed.keys !== undefined) return listed;
    // One namespace that fails must not hide the others.
    if (!usage.has(listed.name))
      await statusOf(listed.name, signal).then(
        (status) => usage.set(listed.name, { ...listed, ...status }),
        () => {},
      );
    return usage.get(listed.name) ?? listed;
  });
  return { namespaces: await Promise.all(withUsage), more };
}

export function Namespaces() {
  const after = partAfter();
  const polled = usePoll((signal) => pageAfter(after, signal), EVERY_MS, after);
  useEffect(() => () => usage.clear(), []);
  const { value, error } = polled;
  if (value === undefined) return insteadOf(polled, "namespaces") ?? null;
  const { namespaces, more } = value;
  return (
    <>
      {error !== undefined && <Failure error={error} />}
      <p>
        Each namespace is a separate store with its own keys, leases and tokens. Choose one to open its console
        {NAMESPACE !== undefined && (
          <>
            , or go back to the <StoreLink name={DEFAULT_STORE}>default store</StoreLink>
          </>
        )}
        .
      </p>
      {namespaces.length === 0 ? (
        <Empty example="quorate namespace create orders">There are no namespaces yet.</Empty>
      ) : (
        <Table label="Namespaces" columns={COLUMNS}>
          {namespaces
            .toSorted((a, b) => downIn(b) - downIn(a))
            .map((one) => (
              <Row key={one.name} of={one} />
            ))}
        </Table>
      )}
      <NextPart page="namespaces" last={more ? namespaces.at(-1)?.name : undefined} />
    </>
  );
}

const downIn = ({ failures }: ListedNamespace): number => failures?.downServices ?? 0;

const count = (number: number): string => number.toLocaleString("en");

/** @returns text such as `3 of 100` */
function usedOf(used: number | undefined, limit: number | null | undefined, format = count): string {
  if (used === undefined) return "";
  return typeof limit === "number" ? `${format(used)} of ${format(limit)}` : format(used);
}

function Row({ of }: { readonly of: ListedNamespace }) {
  const { name, keys, bytes, quotaBytes, leases, watches, limits, authEnabled, ownLogins = authEnabled } = of;
  const rate = limits?.requestsPerSecond ?? undefined;
  return (
    <tr data-row={name}>
      <th scope="row">
        <StoreLink name={name}>{name}</StoreLink>
        {name === (NAMESPACE ?? DEFAULT_STORE) && <small> (you are here)</small>}
      </th>
      <td>
        <State of={of} />
      </td>
      <td class="number">{usedOf(keys, null)}</td>
      <td class="number">{usedOf(bytes, quotaBytes, size)}</td>
      <td class="number">{usedOf(of.countedLeases ?? leases, limits?.maxLeases)}</td>
      <td class="number">{usedOf(watches, limits?.maxWatches)}</td>
      <td class="number">{limits === undefined ? "" : rate === undefined ? "none" : `${count(rate)} per s`}</td>
      <td>{ownLogins === undefined ? "" : ownLogins ? "its own" : "the default store's"}</td>
    </tr>
  );
}

function State({ of: { name, alarms, failures } }: { readonly of: ListedNamespace }) {
  const raised = [...new Set(alarms?.map(({ alarm }) => alarm.toUpperCase()))].join(", ");
  const failed = failures === undefined ? "see its overview" : failuresText(failures);
  if (raised === "" && failed === "") return <>ok</>;
  return (
    <>
      {raised !== "" && <span class="tag bad">{raised}</span>}{" "}
      {failed !== "" && (
        <StoreLink name={name} to="overview">
          {failures === undefined ? failed : <FailureTags of={failures} />}
        </StoreLink>
      )}
    </>
  );
}

/** As in `quorate doctor`, only what affects users or has stopped is bad. */
function FailureTags({ of }: { readonly of: FailureCounts }) {
  const { revokedToken = false, downServices = 0, jobs = 0, ...warnings } = of;
  const tags = (tone: string, failures: FailureCounts) =>
    failuresText(failures)
      .split(", ")
      .filter((text) => text !== "")
      .map((text) => (
        <div key={text}>
          <span class={`tag ${tone}`}>{text}</span>
        </div>
      ));
  return <>{[...tags("bad", { revokedToken, downServices, jobs }), ...tags("warn", warnings)]}</>;
}
