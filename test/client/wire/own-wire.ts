/** A user-defined protocol that implements exactly the wire interface of the first release. */
import type { QuorateError, Wire } from "../../../client/client.ts";
import { etcdWire } from "../../../client/etcd.ts";
import type { Call } from "../../../client/wire/wire.ts";

/** It sends etcd's requests, which Quorate accepts too. */
export function ownWire(): Wire {
  const etcd = etcdWire();
  return {
    range: (request, options) => asThen(etcd.range(request, options)),
    txn: (request, idempotencyKey) => asThen(etcd.txn(request, idempotencyKey)),
    grant: (id, ttlSeconds) => asThen(etcd.grant(id, ttlSeconds)),
    keepAlive: (id) => asThen(etcd.keepAlive(id)),
    revoke: (id) => asThen(etcd.revoke(id)),
    remaining: (id) => asThen(etcd.remaining(id)),
    watch: (request, form) => {
      const { read, ...call } = etcd.watch(request, form);
      return {
        ...call,
        read: (line) => {
          try {
            return read(line) ?? { kind: "alive" };
          } catch (error) {
            return { kind: "failed", error: error as QuorateError };
          }
        },
      };
    },
    batch: {
      callsMax: 2,
      call: (messages, repeatable) => ({ method: "POST", path: "/own", body: JSON.stringify(messages), repeatable, decode: () => [] }),
    },
    authorization: (token) => `Own ${token}`,
    errorOf: (status, body) => etcd.errorOf(status, body),
  };
}

function asThen<T>({ method, path, body, repeatable, decode }: Call<T>): Call<T> {
  return { method, path, ...(body !== undefined && { body }), repeatable, decode: (text) => decode(text) };
}
