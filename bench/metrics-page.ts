/** Reads a server's /metrics. */

export async function readMetrics(url: string): Promise<string> {
  return (await fetch(`${url}/metrics`)).text();
}

/** Finds the value of a metric. @param name including labels @throws Error if the metric does not exist */
export function metric(text: string, name: string): number {
  const line = text.split("\n").find((entry) => entry.startsWith(`${name} `));
  const value = line?.slice(name.length + 1);
  if (value === undefined) throw new Error(`/metrics has no ${name}`);
  return Number(value);
}
