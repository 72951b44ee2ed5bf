import { Registry } from "prom-client";
import { expect, test } from "vitest";
import { type BackupStats, addBackups } from "../../../adapters/prometheus/backup-metrics.ts";
import { Page } from "../../../adapters/prometheus/page.ts";
import { judgeBackups } from "./backups.ts";

const HOUR_MS = 3_600_000;
const hourly = (succeededMs: number): BackupStats => ({ succeededMs, everyMs: HOUR_MS, failures: 0 });

test.each([
  ["none are configured", undefined, undefined],
  ["none has succeeded", hourly(0), "warning"],
  ["one was missed", hourly(8 * HOUR_MS), "ok"],
  ["two were missed", hourly(8 * HOUR_MS - 1_000), "bad"],
])("backups: %s", async (_, stats, state) => {
  const page = new Page(new Registry());
  addBackups(page, stats);
  expect(judgeBackups(await page.render(), 10 * HOUR_MS)?.state).toBe(state);
});
