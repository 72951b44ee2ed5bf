/** Recognises the /tmp and /var/tmp that systemd gives a service with `PrivateTmp=`, and deletes when it stops. See systemd.exec(5). */
import { readFileSync } from "node:fs";

interface Mount {
  /** The directory of the file system that is mounted. */
  readonly root: string;
  readonly point: string;
  readonly type: string;
}

/** The mount table of this process if systemd has started it, and otherwise undefined. Empty if it cannot be read. */
export function serviceMounts(environment: Readonly<Record<string, string | undefined>>): string | undefined {
  if (environment["INVOCATION_ID"] === undefined) return undefined;
  try {
    return readFileSync("/proc/self/mountinfo", "utf8");
  } catch {
    return "";
  }
}

/**
 * Whether a path is in a private temporary directory.
 * @param path absolute, and without symbolic links
 * @param mounts in the format of proc_pid_mountinfo(5)
 */
export function isPrivateTmp(path: string, mounts: string): boolean {
  const enclosing = parseMounts(mounts).filter(({ point }) => `${path}/`.startsWith(`${point}/`));
  const innermost = enclosing.toSorted((a, b) => a.point.length - b.point.length).at(-1);
  if (innermost === undefined) return false;
  const isInHostTmp = innermost.root.includes("/systemd-private-");
  const isDisconnected = innermost.type === "tmpfs" && ["/tmp", "/var-tmp"].includes(innermost.root);
  return isInHostTmp || isDisconnected;
}

function parseMounts(table: string): Mount[] {
  const lines = [...table.matchAll(/^\S+ \S+ \S+ (\S+) (\S+) .*? - (\S+)/gm)];
  return lines.map(([, root, point, type]) => ({ root: root!, point: unescaped(point!), type: type! }));
}

/** The kernel writes a space as `\040`. */
const unescaped = (path: string): string => path.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(parseInt(octal, 8)));
