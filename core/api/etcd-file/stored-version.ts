/**
 * A version as etcd stores it (`mvccpb.KeyValue`), and its key in the `key` bucket. A database has millions of versions and is laid out
 * before it is written, so sizes are computed without encoding, and bytes are copied directly from the store to the output.
 */
import { type Bytes, EMPTY } from "../../bytes/bytes.ts";
import { copyPart } from "../../bytes/copy-part.ts";
import { type LeaseId, NO_LEASE } from "../../store/command.ts";
import { isLive, type StoredVersion } from "../../store/mvcc/version.ts";
import { KEY_VALUE } from "../v3/codec/messages.ts";
import { protobufEncoder, varintBytes } from "../v3/codec/protobuf-codec.ts";
import type { LazyBytes } from "./bolt-writer.ts";
import { REVISION_BYTES, TOMBSTONE_MARK } from "./etcd-schema.ts";

/** Tags of the fields, in their order. */
const TAG = { key: 0x0a, createRevision: 0x10, modRevision: 0x18, version: 0x20, value: 0x2a } as const;

const encode = protobufEncoder(KEY_VALUE);
/** The encoded lease field; empty without a lease. */
const leaseField = (lease: LeaseId): Bytes => (lease === NO_LEASE ? EMPTY : encode({ ...KEY_VALUE.defaults, lease }));

/** Numbers at or above this cannot be split with 32-bit operations. */
const SIGN = 2 ** 31;

/** A revision encoded as a bucket key. */
export class RevisionName implements LazyBytes {
  readonly #main: number;
  readonly #sub: number;
  readonly length: number;

  /** @param sub index of the change in its transaction */
  constructor(main: number, sub: number, isDeletion = false) {
    this.#main = main;
    this.#sub = sub;
    this.length = isDeletion ? REVISION_BYTES + 1 : REVISION_BYTES;
  }

  write(memory: DataView, at: number): void {
    memory.setUint32(at, Math.floor(this.#main / 2 ** 32));
    memory.setUint32(at + 4, this.#main);
    memory.setUint8(at + 8, 0x5f);
    memory.setUint32(at + 9, 0);
    memory.setUint32(at + 13, this.#sub);
    if (this.length > REVISION_BYTES) memory.setUint8(at + REVISION_BYTES, TOMBSTONE_MARK.charCodeAt(0));
  }
}

/** The protobuf message for a version. The version's bytes must not move until it is written. */
export class VersionMessage implements LazyBytes {
  readonly #source: DataView;
  readonly #keyAt: number;
  readonly #keyEnd: number;
  readonly #valueAt: number;
  readonly #valueEnd: number;
  readonly #createRevision: number;
  readonly #modRevision: number;
  readonly #version: number;
  readonly #lease: Bytes;
  readonly length: number;

  constructor(stored: StoredVersion) {
    this.#source = stored.view;
    this.#keyAt = stored.keyAt;
    this.#keyEnd = stored.keyEnd;
    this.#valueAt = stored.valueAt;
    this.#valueEnd = stored.valueEnd;
    this.#createRevision = stored.createRevision;
    this.#modRevision = stored.modRevision;
    this.#version = stored.version;
    this.#lease = leaseField(stored.lease);
    let length = partBytes(stored.keyEnd - stored.keyAt);
    if (isLive(stored)) {
      length += 3 + varintBytes(stored.createRevision) + varintBytes(stored.modRevision) + varintBytes(stored.version);
      length += this.#lease.length;
      if (stored.valueEnd > stored.valueAt) length += partBytes(stored.valueEnd - stored.valueAt);
    }
    this.length = length;
  }

  /** A deletion has only its key, and empty fields are left out, as in etcd. */
  write(memory: DataView, from: number): void {
    const source = this.#source;
    let at = writeNumber(TAG.key, this.#keyEnd - this.#keyAt, memory, from);
    copyPart(source, this.#keyAt, this.#keyEnd, memory, at);
    if (this.#version === 0) return;
    at += this.#keyEnd - this.#keyAt;
    at = writeNumber(TAG.createRevision, this.#createRevision, memory, at);
    at = writeNumber(TAG.modRevision, this.#modRevision, memory, at);
    at = writeNumber(TAG.version, this.#version, memory, at);
    const valueBytes = this.#valueEnd - this.#valueAt;
    if (valueBytes > 0) {
      at = writeNumber(TAG.value, valueBytes, memory, at);
      copyPart(source, this.#valueAt, this.#valueEnd, memory, at);
      at += valueBytes;
    }
    for (let index = 0; index < this.#lease.length; index++) memory.setUint8(at + index, this.#lease.charCodeAt(index));
  }
}

const partBytes = (length: number): number => 1 + varintBytes(length) + length;

/** @returns where the field ends */
function writeNumber(tag: number, value: number, memory: DataView, from: number): number {
  let at = from;
  memory.setUint8(at++, tag);
  let rest = value;
  for (; rest >= SIGN; rest = Math.floor(rest / 128)) memory.setUint8(at++, (rest % 128) | 128);
  for (; rest >= 128; rest >>>= 7) memory.setUint8(at++, (rest & 127) | 128);
  memory.setUint8(at++, rest);
  return at;
}
