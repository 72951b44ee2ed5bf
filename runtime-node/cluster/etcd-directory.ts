/** Detects an etcd data directory. Starting in it would serve an empty store that appears healthy. */
import { existsSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { IDENTITY_NAME } from "../../adapters/file-storage/identity-file.ts";
import { ConfigError } from "../config/config-error.ts";
import type { Settings } from "../config/settings.ts";

/** Member settings that `quorate snapshot restore` needs, with its defaults. */
const RESTORED = {
  name: "default",
  "initial-advertise-peer-urls": "http://localhost:2380",
  "initial-cluster": "",
  "initial-cluster-token": "etcd-cluster",
} as const;

/** @throws ConfigError with the command that imports the data, if `--data-dir` is the directory of an etcd member, or `member` in it */
export function refuseEtcdDirectory(settings: Settings): void {
  const given = resolve(settings["data-dir"]);
  if (existsSync(join(given, IDENTITY_NAME))) return;
  const possible = basename(given) === "member" ? [given, dirname(given)] : [given];
  const directory = possible.find((one) => ["snap", "wal"].some((part) => existsSync(join(one, "member", part))));
  if (directory === undefined) return;
  // A subdirectory is on the same disk even if the directory is a mount point.
  const target = join(directory, "quorate");
  const flags = Object.entries(RESTORED).flatMap(([name, usual]) => {
    const value = String(settings[name as keyof typeof RESTORED] ?? "");
    return value === usual ? [] : [`--${name} ${quoted(value)}`];
  });
  const command = ["quorate snapshot restore", quoted(directory), `--data-dir ${quoted(target)}`, ...flags].join(" ");
  throw new ConfigError(
    `${directory} has the data of an etcd member, which is left as it is. Stop that etcd, import its data with\n` +
      `  ${command}\nand start Quorate with --data-dir ${quoted(target)}`,
  );
}

/** Quotes text for a shell. */
const quoted = (text: string): string => (/^[\w./:,=@%+-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`);
