/** All duration parsers accept the same syntax. */
import { expect, test } from "vitest";
import { momentIn } from "../../diagnosis/moments.ts";
import { durationField } from "../../core/api/v1/framework/fields.ts";
import { timeOf } from "../../core/api/v1/history/since.ts";
import { milliseconds } from "../../core/recipes/durations.ts";
import { type Env, settingsOf } from "../../runtime-worker/settings.ts";
import { durationOf } from "../cli/client-command.ts";
import { holdSeconds, waitDuration } from "../cli/commands/recipes/hold-flags.ts";
import { parseConfig } from "./config-file.ts";
import { readSettings, watchProgressMs } from "./config.ts";

const SPELLINGS = ["864s", "14m24s", "0.01d", "14 M 24 S", "864000000us", "８６４ｓ"];

test.each<[string, (text: string) => number]>([
  ["the client", (text) => milliseconds(text, "ttl")],
  ["the HTTP API", (text) => durationField.parse(text)],
  ["?since", (text) => -timeOf(text, 0, "since")],
  ["--since", (text) => milliseconds(momentIn(text), "since")],
  ["--delay", (text) => durationOf(text, "--delay")],
  ["--wait", (text) => milliseconds(waitDuration(text)!, "wait")],
  ["--ttl", (text) => milliseconds(holdSeconds(text), "ttl")],
  ["a flag in seconds", (text) => 1_000 * readSettings({ "auth-token-ttl": text }, {})["auth-token-ttl"]],
  ["a settings file", (text) => watchProgressMs(readSettings({}, {}, parseConfig(`watch-progress-notify-interval: ${text}`, "q.yaml")))],
  ["a Worker", (text) => settingsOf({ BACKUP_EVERY: text } as Env).backupEveryMs],
])("%s reads every spelling", (_, read) => {
  for (const text of SPELLINGS) expect(read(text), text).toBe(864_000);
});
