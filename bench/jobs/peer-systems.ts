/** The job libraries that Quorate is compared with. */
import { importPackage, packageProblem } from "../peers/packages.ts";
import { postgresVersion, startPostgres } from "../postgres.ts";
import { redisProblem, startRedis } from "../redis.ts";
import type { Address, JobSystem, Payload } from "./job-system.ts";

const JOB = "work";

/** BullMQ on Redis. */
export const BULLMQ: JobSystem = {
  name: "BullMQ",
  problem: () => redisProblem() ?? packageProblem("bullmq"),
  async startStore(defer) {
    const [{ Queue }, server] = [await importPackage("bullmq"), await startRedis()];
    defer(() => server.stop());
    const address = { url: `redis://127.0.0.1:${server.port}` };
    // By default, BullMQ alone would keep every completed job.
    const queue = new Queue(JOB, { connection: redisConnection(address), defaultJobOptions: { removeOnComplete: true } });
    defer(() => queue.close());
    return {
      pid: server.pid,
      address,
      enqueue: (payload) => queue.add(JOB, payload),
      enqueueAt: (payloads, due) =>
        queue.addBulk(payloads.map((data) => ({ name: JOB, data, opts: { delay: due.getTime() - Date.now() } }))),
    };
  },
  async startWorker(address, handle, concurrency = 1) {
    const { Worker } = await importPackage("bullmq");
    const worker = new Worker<Payload>(JOB, async (job) => handle(job.data), { connection: redisConnection(address), concurrency });
    return () => worker.close();
  },
};

/** Graphile Worker on PostgreSQL. */
export const GRAPHILE: JobSystem = {
  name: "Graphile Worker",
  problem: () => (postgresVersion() === undefined ? "postgres is not on the PATH" : packageProblem("graphile-worker")),
  async startStore(defer) {
    const [{ makeWorkerUtils }, server] = [await importPackage("graphile-worker"), await startPostgres()];
    defer(() => server.stop());
    const utils = await makeWorkerUtils(await graphileOptions(server));
    defer(() => utils.release());
    await utils.migrate();
    return {
      pid: server.pid,
      address: { url: server.url },
      enqueue: (payload) => utils.addJob(JOB, payload),
      enqueueAt: (payloads, runAt) => utils.addJobs(payloads.map((payload) => ({ identifier: JOB, payload, runAt }))),
    };
  },
  async startWorker(address, handle, concurrency = 1) {
    const { run } = await importPackage("graphile-worker");
    // Like Quorate, it then claims and completes concurrent jobs together. It does not by default.
    const batching = concurrency > 1 && { localQueue: { size: concurrency }, completeJobBatchDelay: 0 };
    const preset = { worker: { concurrentJobs: concurrency, ...batching } };
    const runner = await run({ ...(await graphileOptions(address)), preset, taskList: { [JOB]: handle } });
    return () => runner.stop();
  },
};

function redisConnection({ url }: Address): object {
  const { hostname, port } = new URL(url);
  return { host: hostname, port: Number(port) };
}

/** Logging is off, because no other system writes a line for each job. */
async function graphileOptions({ url }: Address): Promise<object> {
  const { Logger } = await importPackage("graphile-worker");
  return { connectionString: url, logger: new Logger(() => () => {}) };
}
