/**
 * A new process that loads a client, reads one key, and prints its costs as JSON. Arguments: the client's module, and an `Access` as JSON.
 * It is JavaScript and shares no code with secured-clients.ts, so that nothing is loaded before the measurement.
 */
const [module, access] = process.argv.slice(2);
const { api, url, ca, user, secret } = JSON.parse(access);

const READS = {
  quorate: ({ connect }) => connect({ url, token: secret }).kv.get("key0"),
  etcd: ({ Etcd3 }) => {
    const hosts = url.replace("127.0.0.1", "localhost");
    const credentials = { rootCertificate: Buffer.from(ca) };
    return new Etcd3({ hosts, credentials, auth: { username: user, password: secret } }).get("key0").string();
  },
  redis: ({ Redis }) => new Redis({ host: "127.0.0.1", port: Number(new URL(url).port), password: secret, tls: { ca } }).get("key0"),
};

async function costOf(work) {
  const [cpuBefore, startMs] = [process.cpuUsage(), performance.now()];
  const result = await work();
  const { user, system } = process.cpuUsage(cpuBefore);
  return { result, ms: performance.now() - startMs, cpuMs: (user + system) / 1_000 };
}

const load = await costOf(() => import(module));
const call = await costOf(() => READS[api](load.result));
const sample = {
  "import ms": load.ms,
  "first call ms": call.ms,
  "first call, CPU ms": call.cpuMs,
  "memory MB": process.memoryUsage.rss() / 2 ** 20,
};
process.stdout.write(JSON.stringify(sample), () => process.exit());
