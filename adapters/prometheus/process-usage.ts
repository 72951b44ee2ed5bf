/** The standard process metrics of Prometheus client libraries that prom-client lacks or measures differently. */
import { readFileSync } from "node:fs";
import type { Registry } from "prom-client";
import type { Page } from "./page.ts";

/** @param registry has the default metrics of prom-client, which counts processor time only from the first page on */
export function addProcess(registry: Registry, page: Page): void {
  const cpu = (name: string, help: string, read: (usage: NodeJS.CpuUsage) => number): void => {
    registry.removeSingleMetric(name);
    page.counter(name, help, () => read(process.cpuUsage()) / 1e6);
  };
  cpu("process_cpu_user_seconds_total", "Total user CPU time spent in seconds.", ({ user }) => user);
  cpu("process_cpu_system_seconds_total", "Total system CPU time spent in seconds.", ({ system }) => system);
  cpu("process_cpu_seconds_total", "Total user and system CPU time spent in seconds.", ({ user, system }) => user + system);
  if (octets() === undefined) return; // not Linux
  page.counter("process_network_receive_bytes_total", "Bytes received by the network of this process.", () => octets()?.received ?? 0);
  page.counter("process_network_transmit_bytes_total", "Bytes sent by the network of this process.", () => octets()?.sent ?? 0);
}

/** Sums over all processes that share the network, such as those of a container. */
function octets(): { readonly received: number; readonly sent: number } | undefined {
  try {
    const [names = [], values = []] = readFileSync("/proc/self/net/netstat", "latin1")
      .split("\n")
      .filter((line) => line.startsWith("IpExt: "))
      .map((line) => line.split(" "));
    const [received, sent] = ["InOctets", "OutOctets"].map((name) => Number(values[names.indexOf(name)]));
    return Number.isFinite(received) && Number.isFinite(sent) ? { received: received!, sent: sent! } : undefined;
  } catch {
    return undefined;
  }
}
