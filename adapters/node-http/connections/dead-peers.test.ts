import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { DeadPeers } from "./dead-peers.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Monitors a connection from port 4096 whose row has these numbers of timeouts, one for each poll. */
function monitored(remoteAddress: string, inTable: string, timeouts: number[]) {
  const rows = vi.fn(() => [
    "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode",
    `   0: 0100007F:094B ${inTable}:1001 01 0000000D:00000000 01:00000019 00000009     0        0 190 2`,
    `   1: 0100007F:094B ${inTable}:1000 01 0000000D:00000000 01:00000019 0000000${timeouts.shift() ?? 0}     0        0 191 2`,
  ]);
  const destroy = vi.fn();
  const stop = new DeadPeers(rows).monitor({ localPort: 2379, remoteAddress, remotePort: 4096, destroy }, 10_000);
  return { destroy, stop };
}

test.each([
  ["127.0.0.2", "0200007F"],
  ["::ffff:127.0.0.2", "0000000000000000FFFF00000200007F"],
  ["fe80::1%eth0", "000080FE000000000000000001000000"],
])("closes a connection from %s once its data has been unacknowledged for the timeout", async (address, inTable) => {
  const { destroy } = monitored(address, inTable, [2, 4, 4, 5, 5, 5]);
  await vi.advanceTimersByTimeAsync(10_000);
  expect(destroy).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(2_000);
  expect(destroy).toHaveBeenCalledOnce();
});

test("keeps a connection that recovers, and stops polling when nothing is monitored", async () => {
  const { destroy, stop } = monitored("127.0.0.2", "0200007F", [2, 4, 4, 5, 1, 3, 4, 0, 2]);
  await vi.advanceTimersByTimeAsync(30_000);
  stop();
  await vi.advanceTimersByTimeAsync(2_000);
  expect(destroy).not.toHaveBeenCalled();
  expect(vi.getTimerCount()).toBe(0);
});
