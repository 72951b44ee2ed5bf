/** Reads the versions of an etcd database without allocating an object for each: there can be millions. */
import { REVISION_BYTES } from "../../core/api/etcd-file/etcd-schema.ts";
import { isQuorateError } from "../../core/errors.ts";
import type { Element, ElementReader } from "./bolt-file.ts";
import type { InputFile } from "./input-file.ts";
import { KeyValueReader } from "./stored-key-value.ts";

/** A version with its location. The object is reused for each version. */
export interface LocatedVersion {
  readonly element: Element;
  readonly kv: KeyValueReader;
  readonly revision: number;
  readonly isDeletion: boolean;
}

/** A cursor over all versions in revision order. */
export class VersionReader implements LocatedVersion {
  readonly element: ElementReader;
  readonly kv = new KeyValueReader();
  revision = 0;
  isDeletion = false;
  readonly #file: InputFile;

  /** @param element a cursor over the bucket "key" */
  constructor(file: InputFile, element: ElementReader) {
    this.#file = file;
    this.element = element;
  }

  /**
   * Goes to the next version. Leaves out the entries without a key with which `etcdutl snapshot restore --bump-revision` marks the new revision.
   * @returns false at the end @throws CommandError for damage
   */
  next(): boolean {
    const { element, kv } = this;
    do {
      if (!element.next()) return false;
      this.#readKeyValue();
    } while (kv.keyAt === kv.keyEnd);
    const { page, keyAt, valueAt } = element;
    this.revision = revisionIn(this.#file, page, keyAt, valueAt);
    this.isDeletion = valueAt - keyAt > REVISION_BYTES;
    if (this.isDeletion) kv.delete(this.revision);
    else this.#check();
    return true;
  }

  #readKeyValue(): void {
    const { page, valueAt, end } = this.element;
    try {
      this.kv.read(page, valueAt, end);
    } catch (error) {
      if (!isQuorateError(error)) throw error;
      throw this.#file.damage(
        `a key in ${page.toString("hex", Math.max(0, valueAt - REVISION_BYTES), valueAt)} is invalid (${error.message})`,
      );
    }
  }

  #check(): void {
    const { revision, kv } = this;
    const { modRevision, version, createRevision } = kv;
    if (modRevision === revision && version > 0 && createRevision > 0 && createRevision <= revision) return;
    throw this.#file.damage(`the key at revision ${revision} claims to be version ${version} of revision ${modRevision}`);
  }
}

/** The main revision of a key [from, to) in the bucket "key". @throws CommandError for an invalid one */
export function revisionIn(file: InputFile, bytes: Buffer, from: number, to: number): number {
  if (to - from < REVISION_BYTES || to - from > REVISION_BYTES + 1 || bytes[from + 8] !== 0x5f)
    throw file.damage(`${bytes.toString("hex", from, to)} is not a valid revision`);
  return bytes.readUInt32BE(from) * 2 ** 32 + bytes.readUInt32BE(from + 4);
}
