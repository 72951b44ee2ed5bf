/** The list of configurations, and the page of a single configuration: its values, the rollout to consumers, and rollbacks. */
import { useMemo, useState } from "preact/hooks";
import { utf8Encode } from "../../core/bytes/utf8.ts";
import { prefixOf, segmentOf } from "../../core/recipes/names.ts";
import { send } from "../api.ts";
import { nameAt, nameSegment, keySegment } from "../key-value.ts";
import { Action, AsCurl } from "../parts/action.tsx";
import { revisionNow, useLive } from "../parts/keys/changes.ts";
import { ConfigValue, type Notation, NewValue, draftPath } from "../parts/recipes/config-value.tsx";
import { ConfigChanges } from "../parts/recipes/config-changes.tsx";
import { valuesAt } from "../parts/recipes/config-past.ts";
import { Code } from "../parts/code.tsx";
import { Difference } from "../parts/editor/difference.tsx";
import { drafts } from "../parts/editor/drafts.ts";
import { Empty, Failure, Nothing, insteadOf } from "../parts/failure.tsx";
import { OtherStores } from "../parts/namespaces/other-stores.tsx";
import { Choice, Form } from "../parts/form.tsx";
import { Name } from "../parts/name.tsx";
import { type ConfigEntry as Value, allOf, valuesIn } from "../parts/recipes/config-values.ts";
import { NextPart, partAfter } from "../parts/next-part.tsx";
import { NewItem } from "../parts/keys/new-item.tsx";
import { Paged } from "../parts/paged.tsx";
import { usePoll } from "../parts/poll.ts";
import { CONFIG, type Rollout, getConfig as get, rolloutsNow, upToDate } from "../parts/recipes/rollouts.ts";
import { Table } from "../parts/table.tsx";
import { useKeys } from "../parts/keys/use-keys.ts";
import { Link } from "../router.tsx";
import { readOnly } from "../state.ts";

/** Paths: `config` and `config/NAME`. */
export function Config({ rest }: { readonly rest: string }) {
  return rest === "" ? <Configurations /> : <Configuration key={rest} name={nameAt(rest)} />;
}

function Configurations() {
  const after = partAfter();
  const polled = useLive({ prefix: CONFIG }, (signal) => rolloutsNow(signal, after), { key: after });
  const { error } = polled;
  const value = polled.value?.rollouts;
  if (value === undefined) return insteadOf(polled, "configurations");
  return (
    <>
      {error !== undefined && <Failure error={error} />}
      <div class="bar">
        <NewItem
          what="configuration"
          hint="The configuration is created when you publish its first value."
          pathFor={(name) => `config/${nameSegment(name)}`}
        />
      </div>
      {value.length === 0 && after === "" && (
        <Empty example="quorate config publish shop limit=10">No configuration has been published yet.</Empty>
      )}
      {value.length > 0 && (
        <Table label="Configurations" columns={["Configuration", { number: "Published at revision" }, "Rollout"]}>
          {value.map(({ name, rollout }) => (
            <tr key={name}>
              <th scope="row" class="mono">
                <Link to={`config/${nameSegment(name)}`}>
                  <Name text={name} />
                </Link>
              </th>
              <td class="number">{rollout.target}</td>
              <td>
                <Progress rollout={rollout} />
              </td>
            </tr>
          ))}
        </Table>
      )}
      <NextPart page="config" last={polled.value?.last} />
    </>
  );
}

function Progress({ rollout }: { readonly rollout: Rollout }) {
  const { current, all } = upToDate(rollout);
  if (all === 0) return <span class="nothing">no consumers have reported a revision</span>;
  return (
    <span class={`tag ${current === all ? "good" : "warn"}`}>
      {current} of {all} up to date
    </span>
  );
}

function Configuration({ name }: { readonly name: string }) {
  const path = encodeURIComponent(name);
  const [reloads, setReloads] = useState(0);
  const [notation, setNotation] = useState<Notation>("json");
  const prefix = `/quorate/config/${segmentOf(name)}/`;
  const stored = useKeys([prefix]);
  const acks = prefixOf("config-acks", name);
  const load = async (signal: AbortSignal) => {
    const asOf = await revisionNow(acks, signal);
    return { rollout: await send<Rollout>(get(`${path}/rollout`), signal), asOf };
  };
  const rolledOut = useLive({ prefix: acks }, load, {
    changes: Number(stored.value?.revision ?? 0) + reloads,
  });
  const values = useMemo(() => valuesIn(prefix, stored.value?.keys[0] ?? []), [stored.value]);
  const rollout = rolledOut.value?.rollout;
  const error = stored.error ?? rolledOut.error;
  if (stored.value === undefined) return insteadOf(stored, "the configuration");
  const reload = (): void => setReloads(reloads + 1);
  const byKey = new Map(values.map((value) => [value.key, value]));
  const keys = [...byKey.keys()];
  const draftPaths = [...drafts.value.keys()].filter((draft) => draft.startsWith(draftPath(path, "")));
  const names = new Set([...keys, ...draftPaths.map((draft) => decodeURIComponent(draft.slice(draft.indexOf("#") + 1)))]);
  names.delete(""); // the form for a new value is shown separately
  const cards = [...names];
  const hasDraft = (key: string): boolean => drafts.value.has(draftPath(path, key));
  return (
    <>
      <p class="path mono">
        <Link to="config">all configurations</Link>
        <strong>
          <Name text={name} />
        </strong>
      </p>
      {error !== undefined && <Failure error={error} />}
      <div class="bar">
        <NewValue path={path} taken={keys} onDone={reload} />
        <Choice label="View as" value={notation} options={{ json: "JSON", yaml: "YAML" }} onInput={(to) => setNotation(to as Notation)} />
        <AsCurl call={get(path)} />
      </div>
      {keys.length === 0 && <Nothing>This configuration has no values.</Nothing>}
      {keys.length === 0 && <OtherStores />}
      <Paged items={cards} what="value" startAt={Math.max(0, cards.findIndex(hasDraft))}>
        {(page) =>
          page.map((key) => {
            const value = byKey.get(key);
            if (value?.isJson === false) return <OtherValue key={key} prefix={prefix} value={value} />;
            const { text, revision = 0 } = value ?? {};
            return <ConfigValue key={key} path={path} name={key} value={text} revision={revision} notation={notation} onDone={reload} />;
          })
        }
      </Paged>
      {rollout !== undefined && <Consumers rollout={rollout} />}
      <Rollback name={name} now={values} asOf={Number(stored.value.revision)} onDone={reload} />
    </>
  );
}

/** A value that is not JSON. The page of its key can edit it without damage. */
function OtherValue({ prefix, value: { key, text, revision } }: { readonly prefix: string; readonly value: Value }) {
  return (
    <section class="card" aria-label={key} data-value={key} data-revision={revision}>
      <div class="bar">
        <h3 class="mono">
          <Name text={key} />
        </h3>
        <small>revision {revision}, not JSON</small>
        <span class="apart">
          <Link to={`keys/key/${keySegment(utf8Encode(prefix + segmentOf(key)))}`}>Open the key</Link>
        </span>
      </div>
      <Code text={text} />
    </section>
  );
}

function Consumers({ rollout }: { readonly rollout: Rollout }) {
  const { target, consumers } = rollout;
  const all = Object.entries(consumers);
  return (
    <section aria-label="Rollout">
      <h2>
        Rollout of revision {target} <Progress rollout={rollout} />
      </h2>
      {all.length > 0 && (
        <Paged items={all} what="consumer">
          {(page) => (
            <Table label="Consumers" columns={["Consumer", { number: "Revision in use" }, "State"]}>
              {page.map(([consumer, revision]) => (
                <tr key={consumer} data-consumer={consumer}>
                  <th scope="row">
                    <Name text={consumer} />
                  </th>
                  <td class="number">{revision}</td>
                  <td>{revision >= target ? <span class="tag good">up to date</span> : <span class="tag warn">outdated</span>}</td>
                </tr>
              ))}
            </Table>
          )}
        </Paged>
      )}
    </section>
  );
}

interface RollbackProps {
  readonly name: string;
  readonly now: readonly Value[];
  /** Revision of `now`. */
  readonly asOf: number;
  readonly onDone: () => void;
}

/**
 * Shows the diff to an earlier revision and offers a rollback. The rollback applies exactly that diff, and fails if a value has changed
 * since.
 */
function Rollback({ name, now, asOf, onDone }: RollbackProps) {
  const path = encodeURIComponent(name);
  const [to, setTo] = useState<number>();
  const load = async (signal: AbortSignal) => (to === undefined ? undefined : valuesAt(name, to, signal));
  const { value: earlier, error } = usePoll(load, Infinity, to);
  if (readOnly.value === "yes") return null;
  const after = earlier && allOf(earlier);
  const before = after === undefined ? undefined : allOf(now);
  const revisions = Object.fromEntries(now.map(({ key, revision }) => [key, revision]));
  return (
    <section aria-label="Roll back">
      <h2>Roll back</h2>
      <ConfigChanges path={path} asOf={asOf} chosen={to} onChoose={setTo} />
      <Form>
        {error !== undefined && <Failure error={error} />}
        {after !== undefined && before === after && <Nothing>The values at this revision are the same as now.</Nothing>}
        {before !== undefined && after !== undefined && before !== after && (
          <>
            <Difference title="Changes" before={before} after={after} />
            <Action
              label="Roll back"
              call={{ method: "POST", path: `/v1/config/${path}/rollback`, body: { to, if: revisions } }}
              done={`Rolled back to revision ${to}.`}
              onDone={() => {
                setTo(undefined);
                onDone();
              }}
            />
          </>
        )}
      </Form>
    </section>
  );
}
