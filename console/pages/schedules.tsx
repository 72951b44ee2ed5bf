/** Schedules with their next and last runs. */
import { useState } from "preact/hooks";
import { type ApiCall, asCurl, send } from "../api.ts";
import { AsCurl } from "../parts/action.tsx";
import { Empty, Failure, insteadOf } from "../parts/failure.tsx";
import { Paged } from "../parts/paged.tsx";
import { usePoll } from "../parts/poll.ts";
import { type Schedule, ScheduleTable } from "../parts/recipes/schedule-table.tsx";

const EVERY_MS = 2_000;
const SCHEDULES: ApiCall = { method: "GET", path: "/v1/schedules" };
const EXAMPLE: ApiCall = { method: "PUT", path: "/v1/schedules/nightly", body: { cron: "30 4 * * *", queue: "reports" } };

export function Schedules() {
  const [reloads, setReloads] = useState(0);
  const polled = usePoll((signal) => send<readonly Schedule[]>(SCHEDULES, signal), EVERY_MS, "", reloads);
  const { value, error } = polled;
  if (value === undefined) return insteadOf(polled, "schedules");
  // Schedules with a problem come first: they are the reason to open this page.
  const all = value.toSorted((a, b) => Number(a.problem === null) - Number(b.problem === null) || (a.next ?? 0) - (b.next ?? 0));
  return (
    <>
      {error !== undefined && <Failure error={error} />}
      {value.length === 0 ? (
        <Empty example={asCurl(EXAMPLE)}>There are no schedules yet.</Empty>
      ) : (
        <Paged items={all} what="schedule">
          {(shown) => <ScheduleTable schedules={shown} onDone={() => setReloads(reloads + 1)} />}
        </Paged>
      )}
      <div class="bar">
        <AsCurl call={SCHEDULES} />
      </div>
    </>
  );
}
