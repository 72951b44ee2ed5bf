/**
 * Prints messages of the gateway as Go's JSON encoder prints the same messages: 64-bit numbers and enumerations as numbers, and Go's names
 * for the fields of a `oneof`. Source: the output of etcdctl 3.4 with `-w json`; a test compares the two.
 */

/** The commands that print etcd's messages. Fields are recognised by name, so others would change a user's own `id` or `type`. */
export const ETCDCTL_COMMANDS: ReadonlySet<string> = new Set("get put del txn watch lease member endpoint alarm user role".split(" "));

/** Fields with 64 bits, which the gateway writes as strings. */
const NUMBERS = new Set(
  "cluster_id member_id revision raft_term create_revision mod_revision version lease count deleted ID TTL id ttl granted-ttl"
    .split(" ")
    .concat("memberID leader raftIndex raftTerm raftAppliedIndex dbSize dbSizeInUse compact_revision CompactRevision term".split(" ")),
);

const ENUMS: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  type: { PUT: 0, DELETE: 1 },
  permType: { READ: 0, WRITE: 1, READWRITE: 2 },
  alarm: { NONE: 0, NOSPACE: 1, CORRUPT: 2 },
};

const ONE_OF: Readonly<Record<string, string>> = {
  response_range: "ResponseRange",
  response_put: "ResponsePut",
  response_delete_range: "ResponseDeleteRange",
  response_txn: "ResponseTxn",
};

/** The JSON text, without a line end. */
export function goJson(value: unknown, name = ""): string {
  if (Array.isArray(value)) return `[${value.map((one) => goJson(one, name)).join(",")}]`;
  if (typeof value === "object" && value !== null) return objectOf(value);
  if (typeof value === "string") {
    if (NUMBERS.has(name) && /^-?(0|[1-9][0-9]*)$/.test(value)) return value;
    const number = ENUMS[name]?.[value];
    if (number !== undefined) return String(number);
  }
  return escaped(JSON.stringify(value ?? null));
}

function objectOf(value: object): string {
  const parts = Object.entries(value).flatMap(([key, one]) => {
    const wrapped = ONE_OF[key];
    if (wrapped !== undefined) return [`"Response":{"${wrapped}":${goJson(one)}}`];
    // The first value of an enumeration is omitted, as in Go.
    if (one === undefined || (typeof one === "string" && ENUMS[key]?.[one] === 0)) return [];
    return [`${JSON.stringify(key)}:${goJson(one, key)}`];
  });
  return `{${parts.join(",")}}`;
}

/** Go's encoder escapes the characters that have a meaning in HTML. */
function escaped(json: string): string {
  return json.replace(/[<>&\u2028\u2029]/g, (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, "0")}`);
}
