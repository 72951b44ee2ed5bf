/**
 * The first frame in each direction of a connection between members: sender, cluster and purpose. A member with the wrong ID or from
 * another cluster is rejected with a reason before anything else is read.
 */
import * as z from "zod/mini";

const decimal = z.string().check(z.regex(/^\d{1,20}$/));

/** The latest starts recorded on the sender's disk: see `PeerClaim`. */
const starts = z.optional(
  z.array(z.object({ boot: z.int().check(z.nonnegative()), id: z.int().check(z.nonnegative()) })).check(z.maxLength(64)),
);

/** The revision of the protocol between members. A peer with a lower one, or with none, is refused. */
export const PROTOCOL = 2;

/**
 * First frame of the connecting member. The purpose `greeting` needs no membership: a joining member uses it to request the member list.
 */
export const Hello = z.object({
  hello: z.literal(1),
  purpose: z.enum(["messages", "snapshot", "greeting"]),
  clusterId: decimal,
  from: decimal,
  /** "0" for the purpose `greeting`. */
  to: decimal,
  /** Number of times the sender's storage was opened. A lower number than before means that the disk is an old copy. */
  boot: z.int().check(z.nonnegative()),
  /** ID of the sender's storage. A different ID than before means that the member has lost its acknowledged data. */
  diskId: z.optional(decimal),
  /** The highest state-machine version that the sender supports. */
  rules: z.optional(z.int().check(z.nonnegative())),
  protocol: z.optional(z.int()),
  starts,
  amnesiac: z.optional(z.boolean()),
  /** URLs of the sender, for a member that does not know them yet because its log is behind. */
  urls: z.optional(z.array(z.string().check(z.maxLength(1024))).check(z.maxLength(64))),
  /** ID of the snapshot, if that is the purpose. */
  snapshot: z.optional(z.string().check(z.maxLength(256))),
  /** Number of bytes of the snapshot that the sender already has. */
  offset: z.optional(z.int().check(z.nonnegative())),
});
export type Hello = z.infer<typeof Hello>;

export const Welcome = z.object({
  welcome: z.literal(1),
  clusterId: decimal,
  id: decimal,
  boot: z.int().check(z.nonnegative()),
  diskId: z.optional(decimal),
  rules: z.optional(z.int().check(z.nonnegative())),
  protocol: z.optional(z.int()),
  starts,
  amnesiac: z.optional(z.boolean()),
  members: z.optional(z.array(z.unknown())),
  configIndex: z.optional(z.int().check(z.nonnegative())),
});
export type Welcome = z.infer<typeof Welcome>;

/** Rejection with a reason. The sender then closes the connection. */
export const Refusal = z.object({
  refused: z.string().check(z.maxLength(1024)),
  kind: z.optional(z.enum(["removed", "replaced", "stale", "stranger"])),
});

/** Timeout of the handshake, in milliseconds. */
export const HANDSHAKE_MS_MAX = 5_000;

/** Maximum length of the first frame. Large enough for all addresses, and small because the sender is not identified yet. */
export const HELLO_BYTES_MAX = 128 * 1024;
