/**
 * Metrics that etcd calls unstable, and that dashboards and monitoring agents show all the same. Those about parts that this server lacks, such
 * as the pages of etcd's file, are left out.
 * Source of names: `/metrics` of etcd 3.4, of which 3.7 lacks reads and writes of v2
 */
import { StoreCounters } from "../../core/api/v2/store-counters.ts";
import type { Page } from "./page.ts";
import type { MetricsSources } from "./metrics-sources.ts";
import { runningTotal } from "./running-total.ts";

export function addDebuggingNames(page: Page, { v2 }: MetricsSources): void {
  for (const [kind, actions] of [
    ["reads", (action: string) => action === "get"],
    ["writes", (action: string) => action !== "get"],
  ] as const) {
    const add = (name: string, help: string, read: (done: number, refused: number) => number): void => {
      const totals = [...new StoreCounters().actions()]
        .filter(([action]) => actions(action))
        .map(([action]) => {
          const total = runningTotal(v2, (store) => {
            const [, done = 0, refused = 0] = [...store.actions()].find(([one]) => one === action) ?? [];
            return read(done, refused);
          });
          return { action, total };
        });
      page.labelled("counter", `etcd_debugging_store_${kind}${name}_total`, `${help} ${kind} through the v2 API.`, ["action"], () =>
        totals.map(({ action, total }) => [{ action }, total()] as const),
      );
    };
    add("", "Successful", (done) => done);
    add("_failed", "Refused", (_, refused) => refused);
  }
}
