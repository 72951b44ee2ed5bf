/** Takes and verifies a backup of the whole store. Also verifies existing backup files. */
import { useEffect, useRef, useState } from "preact/hooks";
import { storeUrl } from "../api.ts";
import { NAMESPACE } from "../base.ts";
import { Command, addressed } from "../parts/commands.tsx";
import { Failure, Nothing } from "../parts/failure.tsx";
import { Icon } from "../parts/icon.tsx";
import { Name } from "../parts/name.tsx";
import { saveFile } from "../parts/save-file.ts";
import { checkBackup, chunksOf, takeBackup } from "../parts/cluster/take-backup.ts";
import { adminSession, hasNamespaces } from "../parts/namespaces/namespaces.ts";
import { token } from "../state.ts";
import { size } from "../parts/units.ts";

/** Progress of a backup. */
type State =
  | { readonly is: "nothing" }
  | { readonly is: "running"; readonly name: string; readonly bytes: number }
  | { readonly is: "good"; readonly name: string; readonly bytes: number }
  | { readonly is: "bad"; readonly name: string; readonly error: unknown };

export function Backups() {
  const [state, setState] = useState<State>({ is: "nothing" });
  /** The name of the last file that this page has saved. */
  const [taken, setTaken] = useState<string>();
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
      setTaken(name);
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
          On the machine of a new member: <Command text="quorate snapshot restore FILE --data-dir DIR" />
        </p>
      ) : (
        <RestoreNamespace taken={taken} />
      )}
      <p>
        To bring back only some keys:{" "}
        <Command text={addressed(`quorate import --only PREFIX FILE${NAMESPACE === undefined ? " --from-namespace default" : ""}`)} />
      </p>
    </>
  );
}

/**
 * The backup of a namespace has it as its default store. With a backup of the cluster, `--from default` would give the namespace the keys
 * of another store, so it is printed only with the name of a file that this page has saved.
 */
function RestoreNamespace({ taken }: { readonly taken: string | undefined }) {
  // Only at the address of the cluster can its administrators read the limits of the namespace.
  const store = storeUrl(hasNamespaces.value && adminSession().token === token.value ? undefined : NAMESPACE);
  const restore = (file: string): string => addressed(`quorate namespace restore ${NAMESPACE} ${file} --overwrite`, store);
  return (
    <>
      <p>
        A restore changes and deletes the keys that were written since the backup. To count them first, add <code>--dry-run</code>.
      </p>
      {taken !== undefined && (
        <p data-restore="taken">
          From the backup that you have just taken: <Command text={`${restore(taken)} --from default`} />
        </p>
      )}
      <p data-restore="cluster">
        From a backup of the whole cluster: <Command text={restore("FILE")} />
      </p>
      <p>
        For an earlier backup from this page, and for no other file, add <code>--from default</code>.
      </p>
    </>
  );
}
