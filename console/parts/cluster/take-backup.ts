/**
 * Backups in the browser. A file is a multiple of 512 bytes followed by their SHA-256 (docs/formats/snapshot.md), which is used to verify
 * its integrity.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { linesOf } from "../../../client/transport/lines.ts";
import { endpoints } from "../../api.ts";
import { token } from "../../state.ts";

/** Above this size, a browser keeps parts on disk. */
const PART_BYTES = 16 * 1024 * 1024;

const HASH_BYTES = 32;
const PAGE_BYTES = 512;

/**
 * Checks a backup while it is read.
 * @param onBytes called with the number of bytes read so far
 * @returns its size @throws Error that says what is wrong
 */
export async function checkBackup(file: AsyncIterable<Uint8Array>, onBytes: (bytes: number) => void): Promise<number> {
  const hash = sha256.create();
  let bytes = 0;
  /** The last bytes so far, which may be the checksum. */
  let end = new Uint8Array(0);
  for await (const chunk of file) {
    onBytes((bytes += chunk.length));
    const joined = new Uint8Array(end.length + chunk.length);
    joined.set(end);
    joined.set(chunk, end.length);
    const certain = Math.max(0, joined.length - HASH_BYTES);
    hash.update(joined.subarray(0, certain));
    end = joined.slice(certain);
  }
  if (bytes <= HASH_BYTES || bytes % PAGE_BYTES !== HASH_BYTES) throw new Error("This is not a backup, or a part of it is missing.");
  const found = hash.digest();
  if (end.some((byte, at) => byte !== found[at])) throw new Error("The backup is damaged: its checksum does not match its content.");
  return bytes;
}

/** Reads a file that the user has chosen. */
export async function* chunksOf(file: Blob): AsyncGenerator<Uint8Array, void, void> {
  const reader = file.stream().getReader();
  for (;;) {
    const { done, value } = await reader.read();
    if (done) return;
    yield value;
  }
}

/** Takes a backup of the store, and checks it. @throws Error if it is not complete */
export async function takeBackup(onBytes: (bytes: number) => void, signal: AbortSignal): Promise<Blob> {
  const whole: Blob[] = [];
  let [part, partBytes] = [[] as Uint8Array<ArrayBuffer>[], 0];
  const keep = (): void => {
    whole.push(new Blob(part));
    [part, partBytes] = [[], 0];
  };
  const buffered = async function* (): AsyncGenerator<Uint8Array, void, void> {
    for await (const chunk of download(signal)) {
      part.push(chunk);
      if ((partBytes += chunk.length) > PART_BYTES) keep();
      yield chunk;
    }
    keep();
  };
  await checkBackup(buffered(), onBytes);
  return new Blob(whole);
}

interface Message {
  readonly result?: { readonly blob?: string; readonly remaining_bytes?: string };
  readonly error?: { readonly message?: string };
  readonly message?: string;
}

/** Tries the members in order until one responds. Each has the whole store. */
async function fromAnyMember(request: (at: string) => Promise<Response>): Promise<Response> {
  let failure: unknown;
  for (const at of endpoints.value) {
    try {
      return await request(at);
    } catch (error) {
      failure = error;
    }
  }
  throw failure;
}

async function* download(signal: AbortSignal): AsyncGenerator<Uint8Array<ArrayBuffer>, void, void> {
  const headers = { "quorate-snapshot-format": "quorate", ...(token.value === "" ? {} : { authorization: token.value }) };
  const reply = await fromAnyMember((at) => fetch(`${at}/v3/maintenance/snapshot`, { method: "POST", body: "{}", headers, signal }));
  if (!reply.ok || reply.body === null) throw new Error(((await reply.json()) as Message).message ?? `The member replied ${reply.status}.`);
  let isComplete = false;
  for await (const line of linesOf(reply.body)) {
    if (line === "") continue;
    const { result, error } = JSON.parse(line) as Message;
    if (result === undefined) throw new Error(`The member ended the backup: ${error?.message ?? "it did not say why"}.`);
    isComplete = Number(result.remaining_bytes ?? 0) === 0;
    yield Uint8Array.from(atob(result.blob ?? ""), (char) => char.charCodeAt(0));
  }
  if (!isComplete) throw new Error("The connection ended before the backup was complete.");
}
