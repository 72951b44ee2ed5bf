/**
 * The Worker of the release in whose sources this file lies, with a count of the rows that its objects write, as the platform bills them:
 * `GET /rows-written`. The object and the Worker share one process, and so the count.
 */
import worker, { QuorateDirectory, QuorateNamespace } from "../../runtime-worker/worker.ts";

export { QuorateDirectory };

let written = 0;

/** The part of the platform's storage that writes rows. */
interface Storage {
  readonly sql: { exec(query: string, ...bindings: unknown[]): { readonly rowsWritten: number; toArray(): unknown[] } };
  setAlarm(atMs: number): Promise<void>;
}

interface State {
  readonly storage: Storage;
}

/** The same object, except for some of its properties. Those of the platform only work when they are called on the object itself. */
function changed<T extends object>(original: T, changes: Partial<T>): T {
  return new Proxy(original, {
    get: (target, name) => {
      if (name in changes) return changes[name as keyof T];
      const value: unknown = Reflect.get(target, name, target);
      return typeof value === "function" ? (value.bind(target) as unknown) : value;
    },
  });
}

function counted(storage: Storage): Storage {
  const { sql } = storage;
  const exec: typeof sql.exec = (query, ...bindings) => {
    const cursor = sql.exec(query, ...bindings);
    const atOnce = cursor.rowsWritten;
    written += atOnce;
    // A statement with RETURNING may count rows while its result is read.
    const toArray = (): unknown[] => {
      const rows = cursor.toArray();
      written += cursor.rowsWritten - atOnce;
      return rows;
    };
    return changed(cursor, { toArray });
  };
  const setAlarm = (atMs: number): Promise<void> => {
    written++;
    return storage.setAlarm(atMs);
  };
  return changed(storage, { sql: changed(sql, { exec }), setAlarm });
}

class CountedNamespace extends QuorateNamespace {
  constructor(state: State, env: ConstructorParameters<typeof QuorateNamespace>[1]) {
    super(changed(state, { storage: counted(state.storage) }) as unknown as ConstructorParameters<typeof QuorateNamespace>[0], env);
  }
}

export { CountedNamespace as QuorateNamespace };

export default {
  fetch: (request: Request, env: Parameters<typeof worker.fetch>[1]): Promise<Response> | Response =>
    new URL(request.url).pathname === "/rows-written" ? Response.json(written) : worker.fetch(request, env),
};
