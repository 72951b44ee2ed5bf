/** Configuration, services and locks as they were at an earlier revision. */
import { nameOfSegment } from "../../../core/recipes/names.ts";
import type { Bytes } from "../../../core/bytes/bytes.ts";
import { utf8Encode } from "../../../core/bytes/utf8.ts";
import { KINDS, type Kind, waitQueuesOf } from "../../../core/recipes/locks/holders.ts";
import { LABEL_TITLES } from "../../../core/recipes/registry/instance-labels.ts";
import { useState } from "preact/hooks";
import { RestoreKeys } from "../keys/restore-keys.tsx";
import { Code } from "../code.tsx";
import { Difference } from "../editor/difference.tsx";
import { Nothing, insteadOf } from "../failure.tsx";
import { instanceIn } from "../recipes/instances.ts";
import { LabelCells } from "../recipes/label-cells.tsx";
import { Name, inText } from "../name.tsx";
import { allOf, valuesIn } from "../recipes/config-values.ts";
import { Paged } from "../paged.tsx";
import { ReadableChanges } from "./past-changes.tsx";
import type { Span } from "./past.ts";
import { type Polled, usePoll } from "../poll.ts";
import { Table } from "../table.tsx";
import { type StoredKey, keysAt } from "../keys/use-keys.ts";

interface PastProps {
  readonly span: Span;
}

function Missing({ polled, what }: { readonly polled: Polled<unknown>; readonly what: string }) {
  return (
    <>
      {insteadOf(polled, what)}
      <ReadableChanges error={polled.error} />
    </>
  );
}

const CONFIG = "/quorate/config/";

/** The keys of each configuration, by its segment. */
function byConfig(keys: readonly StoredKey[]): ReadonlyMap<string, readonly StoredKey[]> {
  const found = new Map<string, StoredKey[]>();
  for (const stored of keys) {
    const [, , , segment = ""] = stored.key.split("/");
    const group = found.get(segment);
    if (group === undefined) found.set(segment, [stored]);
    else group.push(stored);
  }
  return found;
}

export function PastConfig({ span }: PastProps) {
  const [reloads, setReloads] = useState(0);
  const load = async (signal: AbortSignal) => {
    const [former, later] = await Promise.all([keysAt(CONFIG, span.from, signal), keysAt(CONFIG, span.to ?? 0, signal)]);
    return { former: byConfig(former), later: byConfig(later) };
  };
  const polled = usePoll(load, Infinity, `${span.from} ${span.to}`, reloads);
  const { value } = polled;
  if (value === undefined) return <Missing polled={polled} what="configuration" />;
  const names = [...new Set([...value.former.keys(), ...value.later.keys()])].toSorted();
  if (names.length === 0) return <Nothing>Nothing was published then.</Nothing>;
  return (
    <Paged items={names} what="configuration">
      {(page) =>
        page.map((segment) => (
          <OneConfig
            key={segment}
            segment={segment}
            former={value.former.get(segment) ?? []}
            later={value.later.get(segment) ?? []}
            since={span.from}
            onDone={() => setReloads(reloads + 1)}
          />
        ))
      }
    </Paged>
  );
}

interface OneConfigProps {
  readonly segment: string;
  readonly former: readonly StoredKey[];
  readonly later: readonly StoredKey[];
  readonly since: number;
  readonly onDone: () => void;
}

function OneConfig({ segment, former, later, since, onDone }: OneConfigProps) {
  const prefix = `${CONFIG}${segment}/`;
  const [before, after] = [former, later].map((keys) => (keys.length === 0 ? "" : allOf(valuesIn(prefix, keys)))) as [string, string];
  const name = nameOfSegment(segment);
  return (
    <section class="card" aria-label={name} data-config={name}>
      <div class="bar">
        <h3 class="mono">
          <Name text={name} />
        </h3>
        <small>{former.length === 0 ? "did not exist" : before === after ? "has not changed" : "has changed"}</small>
        {before !== after && (
          <span class="apart">
            <RestoreKeys wanted={{ prefix: utf8Encode(prefix) }} since={since} what={inText(name)} onDone={onDone} />
          </span>
        )}
      </div>
      {former.length > 0 && <Code text={before} />}
      {before !== after && <Difference title="Changes since then" before={before} after={after} />}
    </section>
  );
}

export function PastServices({ span }: PastProps) {
  const polled = usePoll((signal) => keysAt("/quorate/services/", span.from, signal), Infinity, span.from);
  const { value } = polled;
  if (value === undefined) return <Missing polled={polled} what="services" />;
  const instances = value.flatMap(instanceIn);
  if (instances.length === 0) return <Nothing>No instances were registered then.</Nothing>;
  return (
    <Paged items={instances} what="instance">
      {(page) => (
        <Table label="Instances" columns={["Status", "Service", "Instance", "Address", ...LABEL_TITLES]}>
          {page.map(({ stored, status, service, id, address, ...labels }) => (
            <tr key={stored.key} data-instance={`${service}/${id}`}>
              <td>
                <span class={`tag ${status === "passing" ? "good" : status === "critical" ? "bad" : "warn"}`}>{status}</span>
              </td>
              {[service, id, address].map((text, at) =>
                at === 1 ? (
                  <th key={at} scope="row" class="mono">
                    <Name text={text} />
                  </th>
                ) : (
                  <td key={at}>
                    <Name text={text} />
                  </td>
                ),
              )}
              <LabelCells of={labels} />
            </tr>
          ))}
        </Table>
      )}
    </Paged>
  );
}

export function PastLocks({ span }: PastProps) {
  const load = async (signal: AbortSignal) => {
    const kinds = Object.keys(KINDS) as Kind[];
    const keys = await Promise.all(kinds.map((kind) => keysAt(`/quorate/${kind}/`, span.from, signal)));
    return kinds.flatMap((kind, at) => waitQueuesOf(kind, keys[at]!));
  };
  const polled = usePoll(load, Infinity, span.from);
  const { value } = polled;
  if (value === undefined) return <Missing polled={polled} what="locks" />;
  const rows = value.flatMap(({ kind, name, participants: group }) => group.map((participant) => ({ kind, name, participant })));
  if (rows.length === 0) return <Nothing>Nobody held a lock then, or waited for one.</Nothing>;
  return (
    <Paged items={rows} what="holder or waiter" many="holders and waiters">
      {(page) => (
        <Table label="Locks" columns={["Name", "State", "Owner", "Session"]}>
          {page.map(({ kind, name, participant: { stored, holds, owner, session, wants } }) => (
            <tr key={stored.key as Bytes} data-place={holds ? "holder" : "waiting"}>
              <th scope="row">
                <span class="mono">
                  <Name text={name} />
                </span>
                <small> {KINDS[kind]}</small>
              </th>
              <td>
                <span class={`tag ${holds ? "good" : ""}`}>{holds ? (kind === "barriers" ? "closed" : "holder") : "waiting"}</span> {wants}
              </td>
              <td>
                <Name text={owner} />
              </td>
              <td class="mono">{session}</td>
            </tr>
          ))}
        </Table>
      )}
    </Paged>
  );
}
