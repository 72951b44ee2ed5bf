/** The recent attempts of a push target. The server includes the text of a response only for those who manage the queue. */
import type { TargetAttempt } from "../../../client/tiny.ts";
import { Excerpt } from "../excerpt.tsx";
import { Table } from "../table.tsx";
import { When } from "../when.tsx";

const TONES = { delivered: "good", retry: "warn", deferred: "warn", dead: "bad" } as const;

export function PushAttempts({ attempts }: { readonly attempts: readonly TargetAttempt[] }) {
  return (
    <>
      <h2>Recent attempts</h2>
      <Table label="Recent attempts" columns={["Time", "Message", { number: "Delivery" }, { number: "Duration" }, "Outcome", "Response"]}>
        {attempts.map(({ at, id, deliveries, durationMs, status, outcome, error, response }) => (
          <tr key={`${at} ${id} ${deliveries}`} data-attempt={outcome}>
            <th scope="row">
              <When ms={at} />
            </th>
            <td class="mono">{id}</td>
            <td class="number">{deliveries}</td>
            <td class="number">{durationMs.toLocaleString("en")} ms</td>
            <td>
              {outcome === "delivered" && error !== undefined ? (
                <span class="tag bad">failed</span>
              ) : (
                <span class={`tag ${TONES[outcome]}`}>{outcome}</span>
              )}
            </td>
            <td class="long">
              <Excerpt text={error ?? `HTTP ${status}`} />
              {response && (
                <small class="mono">
                  <Excerpt text={response} />
                </small>
              )}
            </td>
          </tr>
        ))}
      </Table>
    </>
  );
}
