/**
 * The compact form of v2 notes in the revision log. Notes dominate the memory of a store that is used through the v2 API, so they omit data
 * that can be derived from the versions of their revision.
 */
import { type Bytes, EMPTY } from "../../bytes/bytes.ts";
import { must } from "../../invariant.ts";
import { type V2Action, type V2Node, type V2Note, isRemoval } from "../v2-tree/v2-command.ts";
import { NO_REF, type VersionRef } from "./version-block.ts";
import type { VersionBlocks } from "./version-blocks.ts";

/** Reads the note of an uncompacted revision. `refs` are the versions that the revision has written. */
export interface LoggedNote {
  read(refs: readonly VersionRef[], blocks: VersionBlocks): V2Note;
}

/** @param refs the versions that the revision has written */
export function loggedNote(note: V2Note, refs: readonly VersionRef[], blocks: VersionBlocks): LoggedNote {
  return isPlain(note, refs, blocks) ? plainNote(note.action, note.prev !== null) : new OtherNote(note, refs, blocks);
}

/** The note of a write of one file without a TTL. Everything else follows from its versions. */
export class PlainNote implements LoggedNote {
  readonly action: V2Action;
  /** Whether the write has changed or removed a node. */
  readonly hasPrev: boolean;

  constructor(action: V2Action, hasPrev: boolean) {
    this.action = action;
    this.hasPrev = hasPrev;
  }

  read([ref]: readonly VersionRef[], blocks: VersionBlocks): V2Note {
    const { action } = this;
    const { key: path, value, createRevision, modRevision } = blocks.read(ref!);
    const prev = this.hasPrev ? nodeAt(blocks.previous(ref!), blocks) : null;
    const removed = isRemoval(action);
    const createdIndex = removed ? must(prev, () => `what was removed at ${path} is gone`).createdIndex : createRevision;
    const node = { path, value: removed ? null : value, createdIndex, modifiedIndex: modRevision, expiresAt: null };
    return { action, path, silent: false, node, prev };
  }
}

/** By action: without and with a previous node. */
const known = new Map<V2Action, readonly [PlainNote, PlainNote]>();

/** Returns the shared instance for this kind of note, because a store can have millions. */
export function plainNote(action: V2Action, hasPrev: boolean): PlainNote {
  let notes = known.get(action);
  if (notes === undefined) known.set(action, (notes = [new PlainNote(action, false), new PlainNote(action, true)]));
  return notes[hasPrev ? 1 : 0];
}

function nodeAt(ref: VersionRef, blocks: VersionBlocks): V2Node {
  const kv = blocks.read(must(ref === NO_REF ? undefined : ref, () => "the version before a note is gone"));
  return { path: kv.key, value: kv.value, createdIndex: kv.createRevision, modifiedIndex: kv.modRevision, expiresAt: null };
}

function isPlain(note: V2Note, refs: readonly VersionRef[], blocks: VersionBlocks): boolean {
  const { action, path, silent, node, prev } = note;
  const ref = refs[0]!;
  if (silent || refs.length > 1 || (prev === null && isRemoval(action)) || blocks.key(ref) !== path) return false;
  if (prev !== null && blocks.previous(ref) === NO_REF) return false;
  const plain = plainNote(action, prev !== null).read(refs, blocks);
  return isSame(plain.node, node) && (prev === null || isSame(plain.prev!, prev));
}

function isSame(one: V2Node, other: V2Node): boolean {
  const { path, value, createdIndex, modifiedIndex, expiresAt } = one;
  const hasSameIndexes = createdIndex === other.createdIndex && modifiedIndex === other.modifiedIndex;
  return hasSameIndexes && expiresAt === other.expiresAt && path === other.path && value === other.value;
}

/** Any other note. The values of its node, before and after the write, are left out if they are those of the versions. */
class OtherNote implements LoggedNote {
  readonly #note: V2Note;
  /** Whether the values of the node and of the previous node were omitted. */
  readonly #lacks: readonly [node: boolean, prev: boolean];

  constructor(note: V2Note, refs: readonly VersionRef[], blocks: VersionBlocks) {
    const { node, prev } = note;
    const [written, replaced] = valuesOf(note, refs, blocks);
    this.#lacks = [node.value !== null && node.value === written, prev !== null && prev.value !== null && prev.value === replaced];
    this.#note = {
      ...note,
      node: this.#lacks[0] ? withValue(node, EMPTY) : node,
      prev: this.#lacks[1] ? withValue(prev!, EMPTY) : prev,
    };
  }

  read(refs: readonly VersionRef[], blocks: VersionBlocks): V2Note {
    const note = this.#note;
    const [lacksNode, lacksPrev] = this.#lacks;
    if (!lacksNode && !lacksPrev) return note;
    const [written, replaced] = valuesOf(note, refs, blocks);
    return {
      ...note,
      node: lacksNode
        ? withValue(
            note.node,
            must(written, () => `the value of ${note.path} is gone`),
          )
        : note.node,
      prev: lacksPrev
        ? withValue(
            note.prev!,
            must(replaced, () => `the value before that of ${note.path} is gone`),
          )
        : note.prev,
    };
  }
}

function withValue({ path, createdIndex, modifiedIndex, expiresAt }: V2Node, value: Bytes): V2Node {
  return { path, value, createdIndex, modifiedIndex, expiresAt };
}

/** The values of the note's key after the revision and before it, as far as the note has such values. */
function valuesOf(
  { path, node, prev }: V2Note,
  refs: readonly VersionRef[],
  blocks: VersionBlocks,
): [Bytes | undefined, Bytes | undefined] {
  const hasPrev = prev !== null && prev.value !== null;
  if (node.value === null && !hasPrev) return [undefined, undefined];
  const ref = refs.find((one) => blocks.key(one) === path);
  if (ref === undefined) return [undefined, undefined];
  const before = hasPrev ? blocks.previous(ref) : NO_REF;
  return [node.value === null ? undefined : blocks.read(ref, path).value, before === NO_REF ? undefined : blocks.read(before, path).value];
}
