import { expect, test } from "vitest";
import { errLeaseNotFound, errPermissionDenied } from "../../../errors.ts";
import { methodsOfGateway } from "./legacy-access.ts";
import type { Call, Method, Service } from "../services/services.ts";

const NAMES = ["Defragment", "MoveLeader"];

/** A service whose first method throws synchronously, and whose second rejects. */
function refusing(name: string, error: Error): Service {
  const methods = NAMES.map((method, at) => ({ kind: "unary", name: method, call: () => refuse(error, at) })) as unknown as Method[];
  return { name, methods };
}

function refuse(error: Error, at: number): Promise<never> {
  if (at === 0) throw error;
  return Promise.reject(error);
}

async function errorsOf(service: Service): Promise<unknown[]> {
  const calls = methodsOfGateway(service).map(async (method) => (method.kind === "unary" ? method.call({}, {} as Call) : undefined));
  return (await Promise.allSettled(calls)).map((result) => (result.status === "rejected" ? result.reason : undefined));
}

const PLAIN = { code: "unknown", reason: "permissionDenied", message: "auth: permission denied" };

test("the JSON of the maintenance service refuses callers as etcd 3.4 does", async () => {
  const refusal = errPermissionDenied();
  expect(await errorsOf(refusing("etcdserverpb.Maintenance", refusal))).toEqual([expect.objectContaining(PLAIN), refusal]);
  expect(await errorsOf(refusing("etcdserverpb.Cluster", refusal))).toEqual([refusal, refusal]);
  const other = errLeaseNotFound();
  expect(await errorsOf(refusing("etcdserverpb.Maintenance", other))).toEqual([other, other]);
});

test("an asynchronous refusal has the same format", async () => {
  const [, method] = refusing("etcdserverpb.Maintenance", errPermissionDenied()).methods;
  const service = { name: "etcdserverpb.Maintenance", methods: [{ ...method!, name: "Alarm" }] };
  expect(await errorsOf(service)).toEqual([expect.objectContaining(PLAIN)]);
});
