/** Housekeeping of a member that restarts all the time, and whose alarm is late. */
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { Journal } from "../../../adapters/durable-object-storage/journal.ts";
import { hasPagedFormat } from "../../../adapters/durable-object-storage/schema.ts";
import { LATEST_STATE_VERSION, MINIMUM_STATE_VERSION } from "../../../core/store/state-machine-version.ts";
import { putOf } from "../../support/storage/sample-backup.ts";
import { sqliteStorage } from "../../support/workers/sqlite-storage.ts";
import { rowStorage } from "../../support/workers/table-formats.ts";
import { untilTrue } from "../../support/servers/until-ready.ts";
import type { AlarmStorage } from "../../../runtime-worker/alarm-clock.ts";
import { clock } from "../../../runtime-worker/host.ts";
import { NamespaceMember } from "../../../runtime-worker/namespace-member.ts";
import { type Env, settingsOf } from "../../../runtime-worker/settings.ts";

const raise = (error: unknown): never => {
  throw error;
};

/** An object whose alarm never fires by itself. */
function objectOf(db = sqliteStorage(), vars: Partial<Env> = {}, onFailed: (error: Error) => void = raise) {
  const alarm = { at: null as number | null };
  const storage = Object.assign(db, { getAlarm: async () => alarm.at, setAlarm: async (at: number) => void (alarm.at = at) });
  let member: NamespaceMember | undefined;
  const wake = async (): Promise<NamespaceMember> => {
    member?.halt();
    return (member = await NamespaceMember.open({
      storage: storage as never,
      settings: settingsOf(vars as Env),
      version: "1",
      clientUrl: () => null,
      onError: raise,
      onNotice: () => {},
      audit: undefined,
      onFailed,
    }));
  };
  return { db, alarm, wake };
}

function advance(ms: number): void {
  const now = clock.wallMs() + ms;
  for (const name of ["wallMs", "monotonicMs"] as const) vi.spyOn(clock, name).mockReturnValue(now);
}

const statusOf = async ({ app }: NamespaceMember, method: string, path: string): Promise<number> =>
  (await app.app.fetch(new Request(`http://store${path}`, { method }))).status;

const until = (what: string, holds: () => boolean): Promise<void> => untilTrue(async () => holds(), { what: () => what });

afterEach(() => void vi.restoreAllMocks());

test("a new namespace has the newest format and state-machine version", async () => {
  const { db, wake } = objectOf();
  expect([(await wake()).replica.store.rules, hasPagedFormat(db.sql)]).toEqual([LATEST_STATE_VERSION, true]);
});

test("the first request after a lease has expired sees that, without an alarm", async () => {
  const { wake } = objectOf();
  const member = await wake();
  expect([await statusOf(member, "PUT", "/v1/kv/a?ttl=5s"), await statusOf(member, "GET", "/v1/kv/a")]).toEqual([201, 200]);
  advance(6_000);
  expect(await statusOf(await wake(), "GET", "/v1/kv/a")).toBe(404);
});

test("a request that waits for a lock gets it when the holder's lease expires, without an alarm", async () => {
  const member = await objectOf().wake();
  expect(await statusOf(member, "POST", "/v1/locks/a?ttl=5s")).toBe(201);
  const waiting = statusOf(member, "POST", "/v1/locks/a?id=7&ttl=60s&wait=20s");
  await until("the request waits", () => member.replica.store.keyCount() === 2);
  advance(6_000);
  expect(await waiting).toBe(201);
});

test.each<[string, string, RequestInit]>([
  ["an event stream", "/v1/watch?prefix=a", { headers: { accept: "text/event-stream" } }],
  ["a v3 watch", "/v3/watch", { method: "POST", body: '{"create_request":{"key":"YQ=="}}' }],
  ["a v2 wait", "/v2/keys/a?wait=true", {}],
  ["a long poll", "/v1/watch?prefix=a&wait=50s", {}],
])("%s finds out that its object was replaced, and leaves no timer behind", async (_, path, init) => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  onTestFinished(() => void vi.useRealTimers());
  const onFailed = vi.fn<(error: Error) => void>();
  const { db, wake } = objectOf(undefined, {}, onFailed);
  const member = await wake();
  const client = new AbortController();
  const response = member.app.app.fetch(new Request(`http://store${path}`, { ...init, signal: client.signal }));
  await until("the watch", () => member.replica.watchesUsed > 0);
  const pass = (ms: number): void => {
    advance(ms);
    vi.advanceTimersByTime(ms);
  };
  pass(5_000);
  expect(onFailed).not.toHaveBeenCalled();
  const replaced = new Error("the object is no longer current");
  const exec = vi.spyOn(db.sql, "exec").mockImplementation(() => raise(replaced));
  pass(5_000);
  expect(onFailed.mock.calls).toEqual([[replaced]]);
  exec.mockRestore();
  client.abort();
  await response;
  await until("the timer to end", () => vi.getTimerCount() === 0);
});

test("history is compacted and freed although no instance sees more than a few writes", async () => {
  const { wake } = objectOf(undefined, { AUTO_COMPACTION_REVISIONS: "10" });
  for (let instance = 0; instance < 14; instance++) {
    const member = await wake();
    await Promise.all(Array.from({ length: 10 }, () => member.replica.propose(putOf("a", "1"))));
    member.runMaintenance();
    await member.replica.propose({ kind: "leaseCheckpoint", remainingMs: [], term: 0 }); // follows the compaction, if there is one
  }
  const { store } = (await wake()).replica;
  expect([store.compactedRevision, store.sizeBytes()]).toEqual([101, store.sizeInUseBytes()]);
});

test("the tables are migrated by alarms, without an upgrade hold", async () => {
  const { db, alarm, wake } = objectOf(rowStorage(), { UPGRADE_HOLD: "1h" });
  const member = await wake();
  expect(await statusOf(member, "PUT", "/v1/kv/a?ttl=1h")).toBe(201); // a write that the first version would refuse
  expect(member.replica.store.rules).toBe(MINIMUM_STATE_VERSION);
  member.runMaintenance();
  await until("the alarm is set", () => alarm.at !== null);
  alarm.at = null;
  await (await wake()).handleAlarm();
  alarm.at = null;
  expect([hasPagedFormat(db.sql), await statusOf(await wake(), "GET", "/v1/kv/a")]).toEqual([true, 200]);
});

test("a long journal is read by only one wake-up", async () => {
  const { db, wake } = objectOf();
  const member = await wake();
  for (let n = 0; n < 70; n++) await member.replica.propose(putOf(`k${n}`, "1"));
  await wake();
  expect(new Journal(db.sql, Infinity).load()).toHaveLength(0);
  expect(await statusOf(await wake(), "GET", "/v1/kv/k69")).toBe(200);
});

/** An object with a subscription to the prefix `a`, and with a push target for the queue `pushed`, after its last alarm. */
async function idleObject() {
  const object = objectOf(undefined, { PUSH_HOSTS: "127.0.0.1" });
  const member = await object.wake();
  const declarations = { "subscriptions/s": { source: { prefix: "a" }, queue: "q" }, "queues/pushed/target": { url: "http://127.0.0.1/" } };
  for (const [path, body] of Object.entries(declarations)) {
    const reply = await member.app.app.fetch(new Request(`http://store/v1/${path}`, { method: "PUT", body: JSON.stringify(body) }));
    expect(reply.ok).toBe(true);
  }
  while (object.alarm.at !== null) {
    advance(6_000);
    object.alarm.at = null;
    await member.handleAlarm();
  }
  return object;
}

test("an unrelated write beside a subscription costs two rows and no alarm, and compacting it causes no reset", async () => {
  const { db, alarm, wake } = await idleObject();
  const before = db.rowsWritten;
  const { replica } = await wake();
  const revision = replica.store.revision + 2;
  await replica.propose(putOf("b", "1"));
  expect(alarm.at).toBeNull();
  await until("the checkpoint", () => replica.store.revision === revision);
  expect(db.rowsWritten - before).toBe(2);
  await replica.propose({ kind: "compact", revision });
  const next = await wake();
  await next.handleAlarm();
  expect([alarm.at, next.replica.store.revision]).toEqual([null, revision]);
});

test("a change between unrelated writes reaches its subscription, even if its alarm is lost", async () => {
  const { alarm, wake } = await idleObject();
  const { replica } = await wake();
  for (const key of ["b", "a", "c"]) await replica.propose(putOf(key, "1"));
  expect(alarm.at).not.toBeNull();
  alarm.at = null;
  const next = await wake();
  expect(alarm.at).not.toBeNull();
  await next.handleAlarm();
  expect(await (await next.app.app.fetch(new Request("http://store/v1/queues/q"))).json()).toMatchObject({ visible: 1 });
});

test.each(["", "?delay=1h"])("a wake-up replaces the lost alarm of a message to push%s", async (query) => {
  const { alarm, wake } = await idleObject();
  const member = await wake();
  expect(alarm.at).toBeNull();
  expect(await statusOf(member, "DELETE", "/v1/subscriptions/s")).toBeLessThan(300);
  expect(await statusOf(member, "POST", `/v1/queues/pushed${query}`)).toBeLessThan(300);
  alarm.at = null;
  await wake();
  expect(alarm.at).not.toBeNull();
});

const takeOne = (member: NamespaceMember, subject: string): Promise<number> =>
  statusOf(member, "POST", `/v1/limits/api/${subject}?limit=1&per=10s`);
const countSubjects = ({ replica }: NamespaceMember): number => replica.store.counters.subjects.size;

test.each([1, 5])(
  "a rate limit every %i minutes writes one row, including the expiry of its subjects, and a refusal none",
  async (minutes) => {
    const { db, alarm, wake } = objectOf();
    const setAlarm = vi.spyOn(db as typeof db & AlarmStorage, "setAlarm");
    const sleep = async (ms: number): Promise<void> => {
      const endMs = clock.wallMs() + ms;
      while (alarm.at !== null && alarm.at <= endMs) {
        advance(alarm.at - clock.wallMs());
        const member = await wake();
        alarm.at = null;
        await member.handleAlarm();
      }
      advance(endMs - clock.wallMs());
    };
    await wake();
    const [before, calls] = [db.rowsWritten, 60];
    for (let n = 0; n < calls; n++) {
      await sleep(minutes * 60_000);
      const member = await wake();
      expect(await takeOne(member, `user-${n % 7}`)).toBe(200);
      const written = db.rowsWritten;
      expect([await takeOne(member, `user-${n % 7}`), db.rowsWritten]).toEqual([429, written]);
    }
    await sleep(76 * 60_000);
    expect((db.rowsWritten - before + setAlarm.mock.calls.length) / calls).toBeLessThan(1.1);
    expect([countSubjects(await wake()), alarm.at]).toEqual([1, null]);
  },
);

test("subjects that have filled the quota expire, although no take is accepted", async () => {
  advance(0);
  const member = await objectOf().wake();
  await member.configure({ quotaBytes: 3_000 });
  let count = 0;
  while ((await takeOne(member, `user-${count}`)) === 200) count++;
  expect([count > 5, await takeOne(member, "late")]).toEqual([true, 507]);
  for (let n = 0; n < 3; n++) {
    advance(60_000);
    member.runMaintenance();
    await until("its commands are applied", () => member.replica.pendingProposals === 0);
  }
  expect([await takeOne(member, "late"), countSubjects(member)]).toEqual([200, 1]);
});

test.each(["services/a", "services/a/pick", "config/a"])(
  "a repeated read of %s takes as few rows with 100 entries as with 10",
  async (path) => {
    advance(0); // as on Workers, no time passes during work: after a slow read, the scheduler reads rows to see whether it was light
    const rowsWith = async (size: number): Promise<number> => {
      // This format has no cache of pages, which would hide reads.
      const { db, wake } = objectOf(rowStorage());
      const member = await wake();
      const send = (rest: string, init?: RequestInit) => member.app.app.fetch(new Request(`http://store/v1/${rest}`, init));
      for (let n = 0; n < size; n++) await send(`${path.replace("/pick", "")}/i${n}`, { method: "PUT", body: '{"address":"a"}' });
      const etag = (await send(path)).headers.get("etag");
      for (let n = 0; n < 20; n++) await send("kv/unrelated", { method: "PUT" });
      let rows = 0;
      const exec = db.sql.exec.bind(db.sql);
      vi.spyOn(db.sql, "exec").mockImplementation((...statement) => {
        const found = exec(...statement).toArray();
        rows += found.length;
        return { toArray: () => found };
      });
      expect((await send(path, { headers: { "if-none-match": etag ?? "" } })).status).toBe(etag === null ? 200 : 304);
      member.halt();
      return rows;
    };
    expect(await rowsWith(100)).toBe(await rowsWith(10));
  },
);
