/** Takes and verifies a backup of the whole store. Also verifies existing backup files. */
import { useEffect, useRef, useState } from "preact/hooks";
import { NAMESPACE, STORE } from "../base.ts";
import { Failure, Nothing } from "../parts/failure.tsx";
import { Icon } from "../parts/icon.tsx";
import { Name } from "../parts/name.tsx";
import { saveFile } from "../parts/save-file.ts";
import { checkBackup, chunksOf, takeBackup } from "../parts/cluster/take-backup.ts";
import { size } from "../parts/units.ts";

/** Progress of a backup. */
type State =
  | { readonly is: "nothing" }
  | { readonly is: "running"; readonly name: string; readonly bytes: number }
  | { readonly is: "good"; readonly name: string; readonly bytes: number }
  | { readonly is: "bad"; readonly name: string; readonly error: unknown };

export function Backups() {
  const [state, setState] = useState<State>({ is: "nothing" });
  const over = useRef(new AbortController());
  useEffect(() => () => over.current.abort(), []);
  const run = async (name: string, check: (onBytes: (bytes: number) => void) => Promise<number>): Promise<void> => {
    setState({ is: "running", name, bytes: 0 });
    try {
      setState({ is: "good", name, bytes: await check((bytes) => setState({ is: "running", name, bytes })) });
    } catch (error) {
      if (!over.current.signal.aborted) setState({ is: "bad", name, error });
    }
  };
  const take = (): void => {
    const name = `quorate-${NAMESPACE === undefined ? "" : `${NAMESPACE}-`}${new Date().toLocaleString("sv").replaceAll(":", "").replace(" ", "-")}.snap`;
    void run(name, async (onBytes) => {
      const file = await takeBackup(onBytes, over.current.signal);
      saveFile(name, file);
      return file.size;
    });
  };
  const isRunning = state.is === "running";
  return (
    <>
      <p>
        A backup has all keys {NAMESPACE !== undefined && `of the namespace ${NAMESPACE} `}with their history, leases, users and roles. Your
        browser saves it as a file after it has checked every byte.
      </p>
      <div class="bar">
        <button class="primary" disabled={isRunning} onClick={take}>
          Take a backup
        </button>
        <label class={`button ${isRunning ? "disabled" : ""}`}>
          Check a file …
          <input
            type="file"
            class="hidden"
            accept=".snap,.db"
            disabled={isRunning}
            onChange={({ currentTarget: chosen }) => {
              const file = chosen.files?.[0];
              chosen.value = "";
              if (file !== undefined) void run(file.name, (onBytes) => checkBackup(chunksOf(file), onBytes));
            }}
          />
        </label>
      </div>
      <div role="status">
        {isRunning && (
          <Nothing>
            Checking <Name text={state.name} />: {size(state.bytes)} so far
          </Nothing>
        )}
        {state.is === "good" && (
          <p class="well">
            <Icon name="good" />
            <span>
              <Name text={state.name} /> is complete and undamaged ({size(state.bytes)}).
            </span>
          </p>
        )}
      </div>
      {state.is === "bad" && <Failure error={state.error} />}
      <h2>Restore</h2>
      {NAMESPACE === undefined ? (
        <p>
          On the machine of a new member: <code>quorate snapshot restore FILE --data-dir DIR</code>. To bring back only some keys, use{" "}
          <code>quorate import --only PREFIX FILE</code>.
        </p>
      ) : (
        <p>
          Run{" "}
          <code>
            quorate namespace restore {NAMESPACE} FILE --from default --endpoints {STORE}
          </code>
          . To bring back only some keys, use <code>quorate import --only PREFIX FILE --endpoints {STORE}</code>.
        </p>
      )}
    </>
  );
}
