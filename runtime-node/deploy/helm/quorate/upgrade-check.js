/**
 * Runs as a hook before an upgrade or rollback, and refuses one that could cost the quorum. It asks the pods, because a template cannot
 * see the cluster under Argo CD. Their metrics port needs no credentials.
 *
 * Arguments: the new value of `replicas`, then the metrics URL of every pod that the release can have.
 */
const TIMEOUT_MS = 5_000;

/** Whether a pod is ready, and how many members it knows. */
async function inspect(url, ordinal) {
  const [name, , namespace] = new URL(url).hostname.split(".");
  const pod = { name, namespace, ordinal, isReady: false, memberCount: 0 };
  const get = async (path) => {
    const response = await fetch(url + path, { signal: AbortSignal.timeout(TIMEOUT_MS) });
    if (!response.ok) throw new Error(`${path} returned status ${response.status}`);
    return response.text();
  };
  try {
    const counts = [...(await get("/metrics")).matchAll(/^quorate_members\{.*\} (\d+)$/gm)];
    pod.memberCount = counts.reduce((sum, [, count]) => sum + Number(count), 0);
    await get("/readyz");
    return { ...pod, isReady: true };
  } catch (error) {
    return { ...pod, problem: error.cause?.code ?? error.message, isSilent: error.name === "TimeoutError" };
  }
}

/** The reason to refuse, if there is one. */
function refusalOf(pods, replicas) {
  const lastReady = pods.findLastIndex(({ isReady }) => isReady);
  // An unready pod may have an outdated list of members, but during an election there is no other.
  const informed = pods.filter(({ isReady }) => isReady || lastReady < 0);
  const podsInUse = Math.max(lastReady + 1, ...informed.map(({ memberCount }) => memberCount));
  const surplus = pods.slice(replicas, podsInUse).reverse();
  if (surplus.length > 0) {
    return [
      `replicas=${replicas} would stop pods that are still members. Remove them first:`,
      ...surplus.map(({ name }) => `  quorate member remove ${name}`),
      "Then repeat the upgrade, and delete their volumes:",
      ...surplus.map(({ name, namespace }) => `  kubectl -n ${namespace} delete pvc data-${name}`),
    ].join("\n");
  }
  // A pod that does not exist has no address, so one that does not respond may be overloaded, and its cluster is unknown.
  const silent = lastReady < 0 ? pods.find(({ isSilent }) => isSilent) : undefined;
  if (silent !== undefined) {
    return (
      `${silent.name} has not responded within ${TIMEOUT_MS / 1_000} s and no pod is known to be ready, so the upgrade cannot be checked. ` +
      "Repeat it when the pods respond. If this upgrade is the repair, set upgradeCheck.enabled=false."
    );
  }
  // Kubernetes replaces pods from the last to the first, and waits only for those it has replaced: kubernetes/kubernetes#96218.
  const unready = pods.find(({ ordinal, isReady }) => !isReady && ordinal < lastReady);
  if (unready === undefined) return undefined;
  return (
    `${unready.name} is not ready (${unready.problem}), and Kubernetes would restart ${pods[lastReady].name} regardless. ` +
    `If this upgrade is the repair, set updateStrategy=OnDelete and upgradeCheck.enabled=false, then delete the pod ${unready.name}.`
  );
}

const [replicas, ...urls] = process.argv.slice(1);
const pods = await Promise.all(urls.map(inspect));
const refusal = refusalOf(pods, Number(replicas));
// It also passes if there is no pod, because Argo CD runs this hook before the first installation too.
console.log(refusal ?? `The upgrade can proceed. Ready pods: ${pods.filter(({ isReady }) => isReady).length}`);
process.exit(refusal === undefined ? 0 : 1);
