/**
 * The Durable Object that a user could write instead of using a store: one table without history, and an alarm that deletes what has
 * expired. `POST /OPERATION?key=KEY` runs one. `status` has the rows written, as the platform bills them.
 */
interface Storage {
  readonly sql: { exec(query: string, ...bindings: unknown[]): { toArray(): Record<string, unknown>[]; readonly rowsWritten: number } };
  getAlarm(): Promise<number | null>;
  setAlarm(atMs: number): Promise<void>;
}

const TTL_MS = 2_000;
const HOLD_MS = 60_000;
const UPSERT = "INSERT INTO entries (key, value, until) VALUES (?, ?, ?) ON CONFLICT DO UPDATE SET";

/** Outlives an instance. */
let written = 0;

export class HandWrittenObject {
  readonly #storage: Storage;

  constructor({ storage }: { readonly storage: Storage }) {
    this.#storage = storage;
    storage.sql.exec("CREATE TABLE IF NOT EXISTS entries (key TEXT PRIMARY KEY, value, until INTEGER) WITHOUT ROWID");
    storage.sql.exec("CREATE TABLE IF NOT EXISTS messages (id INTEGER PRIMARY KEY, body TEXT, visible INTEGER)");
  }

  async fetch(request: Request): Promise<Response> {
    const { pathname, searchParams } = new URL(request.url);
    const rows = this.#operation(pathname.slice(1), searchParams.get("key"), Date.now());
    if (pathname === "/put-with-ttl" && (await this.#storage.getAlarm()) === null) await this.#setAlarm();
    return Response.json(rows[0] ?? {});
  }

  #operation(name: string, key: string | null, now: number): Record<string, unknown>[] {
    switch (name) {
      case "put":
      case "put-with-ttl":
        return this.#run(`${UPSERT} value = excluded.value, until = excluded.until`, key, "value", name === "put" ? null : now + TTL_MS);
      case "add":
        return this.#run(`${UPSERT} value = value + 1 RETURNING value`, key, 1, null);
      case "limit":
        return this.#run(`${UPSERT} value = max(value, excluded.value) + 1 RETURNING value`, key, now, null);
      case "lock":
        return this.#run(`${UPSERT} until = excluded.until WHERE until < ? RETURNING until`, key, "holder", now + HOLD_MS, now);
      case "release":
        return this.#run("DELETE FROM entries WHERE key = ?", key);
      case "enqueue":
        return this.#run("INSERT INTO messages (body, visible) VALUES ('message', 0)");
      case "take": {
        const first = "SELECT id FROM messages WHERE visible <= ? ORDER BY id LIMIT 1";
        return this.#run(`UPDATE messages SET visible = ? WHERE id = (${first}) RETURNING id, body`, now + HOLD_MS, now);
      }
      case "ack":
        return this.#run("DELETE FROM messages WHERE id = ?", Number(key));
      case "status":
        return [{ written, expiring: this.#expiring() }];
      default:
        throw new Error(`unknown operation ${name}`);
    }
  }

  async alarm(): Promise<void> {
    this.#run("DELETE FROM entries WHERE until <= ?", Date.now());
    if (this.#expiring() > 0) await this.#setAlarm();
  }

  #expiring(): number {
    return Number(this.#run("SELECT count(until) AS count FROM entries")[0]?.["count"]);
  }

  #setAlarm(): Promise<void> {
    written++;
    return this.#storage.setAlarm(Date.now() + TTL_MS);
  }

  #run(query: string, ...bindings: unknown[]): Record<string, unknown>[] {
    const cursor = this.#storage.sql.exec(query, ...bindings);
    const rows = cursor.toArray();
    written += cursor.rowsWritten;
    return rows;
  }
}

interface Env {
  readonly OBJECT: { idFromName(name: string): object; get(id: object): { fetch(request: Request): Promise<Response> } };
}

/** A request to the v3 API checks that the Worker is running. */
export default {
  fetch: (request: Request, env: Env): Promise<Response> | Response =>
    request.url.includes("/v3") ? new Response("{}") : env.OBJECT.get(env.OBJECT.idFromName("one")).fetch(request),
};
