/** The list of all namespaces in a Durable Object, because the platform has no such list. Only this Worker's code sends requests to it. */
import { OWNER_ADDRESS } from "../core/owner-address.ts";
import type { NamespaceRecord } from "../core/store/namespace-registry.ts";
import { log } from "./log.ts";
import { type Env, objectBindingOf, settingsOf } from "./settings.ts";
import { type ObjectAddress, fetchObject } from "./stubs.ts";
import { WakeUps } from "./wake-ups.ts";

/** Sends a request to the single directory object. It contains only names and IDs, but is in the same jurisdiction as the namespaces. */
export function fetchDirectory(env: Pick<Env, "DIRECTORY">, settings: ObjectAddress["settings"], request: Request): Promise<Response> {
  return fetchObject({ binding: objectBindingOf(env, "DIRECTORY"), name: "directory", settings }, request);
}

/** The name of the namespace that has or had a cluster ID; undefined if this deployment does not know the ID. */
export async function findNamespace(
  env: Pick<Env, "DIRECTORY">,
  settings: ObjectAddress["settings"],
  clusterId: string,
): Promise<string | undefined> {
  const reply = await fetchDirectory(env, settings, new Request(`https://directory/?clusterId=${encodeURIComponent(clusterId)}`));
  if (!reply.ok) throw new Error(`the directory answered with status ${reply.status}`);
  return ((await reply.json()) as { readonly name?: string }).name;
}

/** Asks the directory to wake a namespace after a reset of the daily limits. See wake-ups.ts. */
export async function askForWakeUp(
  env: Pick<Env, "DIRECTORY">,
  settings: ObjectAddress["settings"],
  { name, resetMs }: { readonly name: string; readonly resetMs: number },
): Promise<void> {
  const reply = await fetchDirectory(env, settings, new Request(`https://directory/${name}?wakeUp=${resetMs}`, { method: "POST" }));
  if (reply.status !== 204) throw new Error(`the directory answered with status ${reply.status}`);
}

/** What a new namespace has to know about an earlier namespace of its name. */
export type NameHistory = Partial<Pick<NamespaceRecord, "nextRevision" | "hadAuth">>;

/** Maximum number of names in a response. */
const PAGE_MAX = 1_000;

export class QuorateDirectory {
  readonly #sql: DurableObjectStorage["sql"];
  readonly #state: DurableObjectState;
  readonly #env: Env | undefined;
  readonly #wakeUps: WakeUps;

  /** @param env is optional for subclasses that do not pass it on. Their directory wakes no namespace */
  constructor(state: DurableObjectState, env?: Env) {
    this.#state = state;
    this.#env = env;
    this.#wakeUps = new WakeUps(state.storage);
    this.#sql = state.storage.sql;
    this.#sql.exec("CREATE TABLE IF NOT EXISTS namespaces (name TEXT NOT NULL PRIMARY KEY, since INTEGER NOT NULL) WITHOUT ROWID");
    this.#sql.exec(
      "CREATE TABLE IF NOT EXISTS deleted (name TEXT NOT NULL PRIMARY KEY, next_revision INTEGER NOT NULL, had_auth INTEGER NOT NULL) WITHOUT ROWID",
    );
    // A snapshot contains the cluster ID of its namespace, but not the name. Rows outlast the namespace, as its snapshots do.
    this.#sql.exec("CREATE TABLE IF NOT EXISTS cluster_ids (id TEXT NOT NULL PRIMARY KEY, name TEXT NOT NULL) WITHOUT ROWID");
  }

  /**
   * `GET /NAME` returns the `NameHistory`. `PUT /NAME?clusterId=ID` also adds the namespace, and
   * `DELETE /NAME?nextRevision=N&hadAuth=BOOLEAN` removes it. `GET /?after=NAME&limit=N` lists namespaces by name, and
   * `GET /?clusterId=ID` returns the `name` for that ID, if it is known. `POST /NAME?wakeUp=MS` is for `askForWakeUp`.
   */
  fetch(request: Request): Response {
    const url = new URL(request.url);
    const name = url.pathname.slice(1);
    const clusterId = url.searchParams.get("clusterId");
    if (request.method === "POST") {
      // The platform commits the alarm with the row, and sends no response before that.
      this.#state.waitUntil(this.#wakeUps.add(name, Number(url.searchParams.get("wakeUp"))));
      return new Response(null, { status: 204 });
    }
    if (name !== "") {
      if (request.method === "PUT") this.#add(name, clusterId);
      if (request.method === "DELETE") this.#delete(name, url.searchParams);
      return Response.json(this.#historyOf(name));
    }
    if (clusterId !== null) return Response.json(this.#sql.exec("SELECT name FROM cluster_ids WHERE id = ?", clusterId).toArray()[0] ?? {});
    const limit = Math.min(Number(url.searchParams.get("limit") ?? PAGE_MAX), PAGE_MAX);
    const query = "SELECT name, since FROM namespaces WHERE name > ? ORDER BY name LIMIT ?";
    const rows = this.#sql.exec(query, url.searchParams.get("after") ?? "", limit + 1).toArray();
    const namespaces = rows.slice(0, limit).map(({ name, since }) => ({ name, since: new Date(Number(since)).toISOString() }));
    return Response.json({ namespaces, more: rows.length > limit });
  }

  /** Called by the platform. Wakes the namespaces that have asked for it. */
  async alarm(): Promise<void> {
    const env = this.#env;
    if (env !== undefined) await this.#wakeUps.run((name) => wake(env, name));
  }

  #add(name: string, clusterId: string | null): void {
    this.#sql.exec("INSERT OR IGNORE INTO namespaces (name, since) VALUES (?, ?)", name, Date.now());
    if (clusterId !== null) this.#sql.exec("INSERT OR IGNORE INTO cluster_ids (id, name) VALUES (?, ?)", clusterId, name);
  }

  #delete(name: string, fields: URLSearchParams): void {
    const [nextRevision, hadAuth] = [Number(fields.get("nextRevision")), Number(fields.get("hadAuth") === "true")];
    this.#sql.exec("INSERT OR REPLACE INTO deleted (name, next_revision, had_auth) VALUES (?, ?, ?)", name, nextRevision, hadAuth);
    this.#sql.exec("DELETE FROM namespaces WHERE name = ?", name);
  }

  #historyOf(name: string): NameHistory {
    const [deleted] = this.#sql.exec("SELECT next_revision, had_auth FROM deleted WHERE name = ?", name).toArray();
    return deleted === undefined ? {} : { nextRevision: Number(deleted["next_revision"]), hadAuth: deleted["had_auth"] === 1 };
  }
}

/** Reads the status of a namespace, which does not create one that has been deleted. @returns whether it has responded */
async function wake(env: Env, name: string): Promise<boolean> {
  try {
    const address = { binding: objectBindingOf(env, "NAMESPACES"), name, settings: settingsOf(env) };
    const reply = await fetchObject(address, new Request(`${OWNER_ADDRESS}/admin/namespaces/${name}`));
    await reply.text();
    return reply.status < 500;
  } catch (error) {
    log("error", "the namespace could not be woken, which is tried again later", { namespace: name, error });
    return false;
  }
}
