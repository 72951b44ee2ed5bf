/** Metadata in the table `facts`: named text values, split into chunks (column `piece`) that fit into a row. */
import { type SqlDatabase, TEXT_CHUNK_CHARS } from "./sql-database.ts";

export function readMetadata(sql: SqlDatabase, name: string): string | undefined {
  const rows = sql.exec("SELECT body FROM facts WHERE name = ? ORDER BY piece", name).toArray();
  return rows.length === 0 ? undefined : rows.map(({ body }) => String(body)).join("");
}

/** Writes a value that always fits into one chunk. */
export function writeShortMetadata(sql: SqlDatabase, name: string, text: string): void {
  writeChunk(sql, name, 0, text);
}

function writeChunk(sql: SqlDatabase, name: string, chunk: number, body: string): void {
  const query = "INSERT INTO facts (name, piece, body) VALUES (?, ?, ?) ON CONFLICT (name, piece) DO UPDATE SET body = excluded.body";
  sql.exec(query, name, chunk, body);
}

export function writeMetadata(sql: SqlDatabase, name: string, text: string): void {
  let chunk = 0;
  for (let at = 0; at === 0 || at < text.length; at += TEXT_CHUNK_CHARS) {
    writeChunk(sql, name, chunk++, text.slice(at, at + TEXT_CHUNK_CHARS));
  }
  // Delete the surplus chunks of a longer previous value.
  sql.exec("DELETE FROM facts WHERE name = ? AND piece >= ?", name, chunk);
}

export function removeMetadata(sql: SqlDatabase, name: string): void {
  sql.exec("DELETE FROM facts WHERE name = ?", name);
}
